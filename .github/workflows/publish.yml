# Publishes all npm packages of the chosen branch or tag. docs/release.md describes the environment that it needs.
name: Publish

on:
  workflow_dispatch:

permissions:
  contents: read

concurrency: publish

jobs:
  publish:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: npm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Refuse changes that have no version yet
        run: |
          if compgen -G '.changeset/*.md'; then
            echo '::error::These changesets are unreleased. Follow docs/release.md first.'
            exit 1
          fi
      - uses: actions/setup-node@v5
        with:
          node-version: "24"
          # The cache would need pnpm, which the build installs later.
          package-manager-cache: false
      - run: npm run build
      - run: node scripts/check.mjs package
      - name: Configure the registry
        uses: actions/setup-node@v5
        with:
          registry-url: ${{ vars.NPM_REGISTRY }}
          package-manager-cache: false
      - name: Publish
        run: node scripts/publish.mjs "$NPM_REGISTRY"
        env:
          NPM_REGISTRY: ${{ vars.NPM_REGISTRY }}
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
