exports.up = ({ schema }) => schema.createTable('greetings', (table) => table.text('text'));
exports.down = ({ schema }) => schema.dropTable('greetings');
