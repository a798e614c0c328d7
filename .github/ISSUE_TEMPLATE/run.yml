name: A run is wrong
description: A false alarm, a missed violation, a seed that does not repeat, or a mistake in the core
body:
  - type: input
    id: line
    attributes:
      label: The line that does it again
      description: Every run prints it after "again".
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
      label: What it said, and what you expected
      description: Attach your own scenario, program or history if the line names one. `detcd shrink` makes a run small first.
    validations:
      required: true
