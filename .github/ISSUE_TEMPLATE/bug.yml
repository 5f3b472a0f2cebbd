name: Bug report
description: Something failed, was deleted, or was left behind. For a vulnerability, read SECURITY.md instead.
body:
  - type: textarea
    id: what
    attributes:
      label: What happened
      description: The command or code, its output, and what you expected.
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of `leasehold --version` and `leasehold doctor`
      description: It names your accounts and hosts, so remove what you do not want to publish.
      render: text
    validations:
      required: true
  - type: textarea
    id: explain
    attributes:
      label: Output of `leasehold explain ID` or `leasehold receipt ID`
      description: If a machine was wrongly kept or deleted.
      render: text
  - type: textarea
    id: report
    attributes:
      label: The file from `leasehold backend test NAME --full --report report.json`
      description: If the problem concerns a provider. The file has no account, address, path or name. On a cloud, the test costs money.
      render: json
