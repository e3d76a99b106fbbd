# Publishes everything for a tag such as v1.2.3. docs/release.md describes the setup that it needs.
name: Publish

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

concurrency: publish

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Refuse a tag of another version, and changes that have no version yet
        run: |
          if [ "$GITHUB_REF_NAME" != "v$(jq -r .version package.json)" ] || compgen -G '.changeset/*.md'; then
            echo '::error::The tag does not name the version in package.json, or there are changesets. See docs/release.md.'
            exit 1
          fi
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          check-latest: true
          # The cache would need pnpm, which the build installs later.
          package-manager-cache: false
      - run: npm run build
      - run: node scripts/check/check.mjs package

  npm:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    # Each package's trusted publisher names this file and this environment.
    environment: npm
    permissions:
      contents: read
      # npm exchanges the job's OIDC token for a short-lived one of the registry.
      id-token: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          check-latest: true
          # The cache would need pnpm, which the build installs later.
          package-manager-cache: false
      - run: npm run build
      - name: Publish
        run: node scripts/release/publish.mjs "$NPM_REGISTRY"
        env:
          NPM_REGISTRY: ${{ vars.NPM_REGISTRY }}

  python:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: pypi
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: clients/python/pyproject.toml
      - run: sh scripts/release/sdks.sh python dist
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          skip-existing: true

  java:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: maven
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: "25"
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - run: sh scripts/release/sdks.sh java bundle
        env:
          MAVEN_GPG_KEY: ${{ secrets.MAVEN_GPG_KEY }}
          MAVEN_GPG_PASSPHRASE: ${{ secrets.MAVEN_GPG_PASSPHRASE }}
      - name: Upload the bundle, which the portal validates and then publishes
        run: |
          (cd bundle && zip -qr ../bundle.zip .)
          curl --fail-with-body --silent --show-error --header "Authorization: Bearer $MAVEN_TOKEN" \
            --form bundle=@bundle.zip "$MAVEN_PORTAL/api/v1/publisher/upload?publishingType=AUTOMATIC"
        env:
          MAVEN_PORTAL: ${{ vars.MAVEN_PORTAL }}
          MAVEN_TOKEN: ${{ secrets.MAVEN_TOKEN }}

  # Go has no registry, and a tag cannot be taken back once a proxy has seen it. So it waits for the review of npm.
  go:
    needs: npm
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - run: sh scripts/release/sdks.sh go origin

  image:
    needs: npm
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    environment: image
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          check-latest: true
          # The cache would need pnpm, which the build installs later.
          package-manager-cache: false
      - run: npm run pack
      - uses: docker/setup-qemu-action@v4
      - uses: docker/setup-buildx-action@v4
      - name: Build and push
        run: |
          echo "$GITHUB_TOKEN" | docker login "${IMAGE%%/*}" --username "$GITHUB_ACTOR" --password-stdin
          version=${GITHUB_REF_NAME#v}
          docker buildx build --file deploy/Dockerfile --platform linux/amd64,linux/arm64 --push \
            --tag "$IMAGE:$version" --tag "$IMAGE:${version%.*}" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" \
            --label "org.opencontainers.image.version=$version" .
        env:
          GITHUB_TOKEN: ${{ github.token }}
          IMAGE: ${{ vars.IMAGE }}
