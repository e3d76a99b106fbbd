# Publishes all npm packages of the chosen branch or tag. docs/release.md describes the setup that it needs.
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
      - name: Refuse changes that have no version yet
        run: |
          if compgen -G '.changeset/*.md'; then
            echo '::error::These changesets are unreleased. Follow docs/release.md first.'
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
      - name: Publish
        run: node scripts/release/publish.mjs "$NPM_REGISTRY"
        env:
          NPM_REGISTRY: ${{ vars.NPM_REGISTRY }}
