name: Bug report
description: A wrong decision, a crash, or anything else that differs from the manual
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Remove passwords and your callers' names from what you paste. Report a vulnerability in private, under the Security tab.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Give the commands or the code that show it, with the replies and the limit or policy.
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: Give the output of `cellserver --version`, and the name and version of your client, library or proxy.
    validations:
      required: true
  - type: textarea
    id: setup
    attributes:
      label: How do you run it?
      description: Say whether it is one server or a cluster, and the binary, the image or the chart. Add the settings that you have changed, and any memory limit.
    validations:
      required: true
  - type: textarea
    id: log
    attributes:
      label: Log and INFO
      description: Paste the log from around that time and the output of `redis-cli INFO`. For a cluster, add `redis-cli CLUSTER NODES`.
      render: text
