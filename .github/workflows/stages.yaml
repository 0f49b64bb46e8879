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
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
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
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          fetch-depth: 0 # the stages "api" and "tag" need tags and history
      - uses: ./.github/actions/setup
        with:
          go-version: ${{ matrix.stage == 'newest' && 'stable' || '' }}
      - uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: ~/.cache/hark/cluster
          key: cluster-${{ runner.os }}-${{ matrix.stage }}-${{ hashFiles('e2e/cluster/recipe/**', 'e2e/cluster/recipe.go') }}
      - run: .ci/run ${{ matrix.stage }}
      - if: failure() && matrix.stage == 'fuzz'
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz"
