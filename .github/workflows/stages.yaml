# Runs each stage of a group of .ci/run in a job of its own.
name: stages
on:
  workflow_call:
    inputs:
      group: {type: string, required: true}
      minutes: {type: number, required: true}
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - id: list
        env:
          GROUP: ${{ inputs.group }}
        run: |
          stages=$(.ci/run --list "$GROUP")
          echo "stages=$stages" >>"$GITHUB_OUTPUT"
  stage:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.minutes }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # the stages "api" and "tag" need tags and history
      - uses: ./.github/actions/setup
        with:
          go-version: ${{ matrix.stage == 'newest' && 'stable' || '' }}
      - uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: ~/.cache/hark/cluster
          key: cluster-${{ runner.os }}-${{ matrix.stage }}-${{ hashFiles('suites/real/cluster/recipe/**', 'suites/real/cluster/recipe.go') }}
      - run: .ci/run ${{ matrix.stage }}
      - if: failure() && matrix.stage == 'fuzz'
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz"
