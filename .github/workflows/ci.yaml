name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true
jobs:
  make:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest]
        make:
          - test test-rest
          - oldest
          - race
          - fmt lint tidy
          - cross
          - vuln VULN=required
          - browser
          - compat-quick
          - conformance cache-suite controller-runtime-tests
        include:
          - {os: macos-latest, make: test}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - uses: actions/cache@v4
        with:
          path: ~/.cache/hark/cluster
          key: cluster-${{ runner.os }}-${{ matrix.make }}-${{ hashFiles('test/cluster/recipe/**', 'test/cluster/recipe.go') }}
      - run: make ${{ matrix.make }}
