# Publishes the Explorer. To enable that, choose "GitHub Actions" as the source in Settings > Pages, and set the
# repository's variable PUBLISH_EXPLORER to true.
name: Explorer

on:
  push:
    branches: [main]
    paths: ["model/**", "specs/traces/**", "Cargo.*", ".github/workflows/pages.yml"]
  workflow_dispatch:

permissions:
  contents: read

concurrency: pages

jobs:
  build:
    if: vars.PUBLISH_EXPLORER == 'true'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100 && rustup target add wasm32-unknown-unknown
      - run: model/page/build.py
      - uses: actions/upload-pages-artifact@v5
        with:
          path: target/page/site
  publish:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v5
