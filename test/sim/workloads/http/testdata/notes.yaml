openapi: 3.0.3
info: { title: Notes, version: '1' }
servers:
  - url: https://notes.example.com/v1
paths:
  /notes:
    get:
      responses: { '200': { description: The newest notes } }
    post:
      requestBody:
        required: true
        content:
          application/json:
            schema: { type: object, required: [text], properties: { text: { type: string } } }
      responses: { '201': { description: The new note } }
  /notes/{id}:
    parameters:
      - { name: id, in: path, required: true, schema: { type: integer } }
    get:
      responses: { '200': { description: The note } }
    delete:
      responses: { '200': { description: The id of the deleted note } }
