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
      - uses: actions/checkout@v5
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
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the stage "tag" pushes between clones
      - uses: ./.github/actions/setup
        with:
          go-version: ${{ matrix.stage == 'newest' && 'stable' || '' }}
      - uses: actions/cache@v4
        with:
          path: ~/.cache/hark/cluster
          key: cluster-${{ runner.os }}-${{ matrix.stage }}-${{ hashFiles('e2e/cluster/recipe/**', 'e2e/cluster/recipe.go') }}
      - run: .ci/run ${{ matrix.stage }}
        env:
          VULN: required
      - if: failure() && matrix.stage == 'fuzz'
        uses: actions/upload-artifact@v4
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz"
