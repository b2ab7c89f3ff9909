name: Hardware report
description: Send the transcript of a BMC, so that it becomes a test and a row in the list of tested hardware.
title: "Hardware report: "
body:
  - type: markdown
    attributes:
      value: |
        Run `lightsout test-bmc <address>`, or `lightsout drill <machine> --transcript bmc.json`.
        A transcript of a failed test is the most useful kind. See docs/how-to/bmcs.md#test-a-bmc.
  - type: textarea
    id: transcript
    attributes:
      label: Transcript
      description: Drag the JSON file here. Do not paste the command's output, which shows your serial and address.
    validations:
      required: true
  - type: textarea
    id: observed
    attributes:
      label: What did the machine do?
      description: Say so if it behaved differently from the results, or if the BMC is a simulator.
  - type: checkboxes
    id: licence
    attributes:
      label: Licence
      options:
        - label: I may share this file, and I license it under Apache-2.0 for inclusion in this repository.
          required: true
        - label: I have read the file, and it contains nothing that must stay private.
          required: true
