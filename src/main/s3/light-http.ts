/**
 * Node's http for commands. An `import` of it also loads fetch and WebSocket, which takes longer than all the rest of a
 * command.
 */
export const http = process.getBuiltinModule('node:http')
