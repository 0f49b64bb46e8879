name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  linux:
    uses: ./.github/workflows/stages.yaml
    with: {group: nightly, minutes: 180}
