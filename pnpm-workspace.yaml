packages:
  - packages/*
  - bench
  - tools
  # Changesets writes the changelogs of these SDKs too.
  - clients/*
# The dependencies of tools/ are used throughout the repository.
publicHoistPattern:
  - "@arethetypeswrong/cli"
  - "@biomejs/biome"
  - "@changesets/cli"
  - "@seriousme/openapi-schema-validator"
  - "@vercel/nft"
  - axe-core
  - fast-check
  - jest
  - jest-environment-jsdom
  - knip
  - nori-lsm
  - norikv-client
  - norikv-protocol
  - norikv-server
  - playwright-core
  - pnpm
  - publint
  - turbo
  - vitest
# These packages ship prebuilt or do not need their install scripts, so installing builds nothing.
allowBuilds:
  "@bufbuild/buf": false
  "@parcel/watcher": false
  classic-level: false
  esbuild: false
  lmdb: false
  msgpackr-extract: false
  pnpm: false
  protobufjs: false
# These would add browser globals to the types of every checked file.
overrides:
  "@types/jsdom": "-"
  # Keyv's test suite imports none of these, and sqlite3 has a native build.
  "@keyv/test-suite>sqlite3": "-"
  "@keyv/test-suite>@vitest/coverage-v8": "-"
  "@keyv/test-suite>vitest": "-"
