name: Something else
description: A package that does not run in the simulator, a document that misleads, something that is missing
body:
  - type: textarea
    id: what
    attributes:
      label: What you wanted to do, and what happened
    validations:
      required: true
  - type: input
    id: line
    attributes:
      label: The reproduce command, if there is one
