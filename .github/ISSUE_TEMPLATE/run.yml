name: A run is wrong
description: A false positive, a missed violation, a seed that does not replay, or a bug in the etcd implementation
body:
  - type: input
    id: line
    attributes:
      label: The reproduce command
      description: Every run prints it after "reproduce".
      placeholder: npx detcd run power-failure --seed 7
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: What `npx detcd --version` and `node --version` print, and the commit if it is a clone.
    validations:
      required: true
  - type: textarea
    id: what
    attributes:
      label: What it printed, and what you expected
      description: Attach your own scenario, program or history if the command names one. Run `detcd shrink` first if you can.
    validations:
      required: true
