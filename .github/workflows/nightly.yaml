name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  make:
    strategy:
      fail-fast: false
      matrix:
        make:
          - fuzz FUZZTIME=2m
          - simulate
          - mutants
          - soak
          - cluster
          - controller-runtime-tests PKG="./pkg/cache ./pkg/cluster ./pkg/controller ./pkg/internal/controller ./pkg/internal/recorder ./pkg/manager/... ./pkg/reconcile ./pkg/source ./pkg/webhook"
          - vuln VULN=required
          - snapshot
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - uses: actions/cache@v4
        with:
          path: ~/.cache/hark/cluster
          key: cluster-${{ runner.os }}-${{ matrix.make }}-${{ hashFiles('test/cluster/recipe/**', 'test/cluster/recipe.go') }}
      - run: make ${{ matrix.make }}
      - if: failure() && startsWith(matrix.make, 'fuzz')
        uses: actions/upload-artifact@v4
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz"
