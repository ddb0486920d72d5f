name: Bug report
description: DMQ does something other than its manual says, or other than Kafka or BullMQ do
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Do not report a vulnerability here. SECURITY.md says how to.
  - type: textarea
    id: what
    attributes:
      label: What happened, and what did you expect?
      description: Give the steps or a small program, and the whole error message.
    validations:
      required: true
  - type: textarea
    id: explain
    attributes:
      label: Output of dmq explain
      description: >-
        Run it while the problem lasts. If one group or queue is affected, add `dmq explain group NAME`. The output has the names of
        your hosts and topics, and no records or secrets.
      render: text
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: "`dmq --version`, the level from `dmq features list`, and your client library"
    validations:
      required: true
  - type: dropdown
    id: deployment
    attributes:
      label: How does DMQ run?
      options:
        - npm start, or dmq up
        - dmq/testing
        - dmq server, or single nodes
        - Docker Compose
        - The Helm chart
  - type: textarea
    id: logs
    attributes:
      label: Logs of the nodes from that time
      render: text
