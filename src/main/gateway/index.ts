/** The S3 gateway: S3 over HTTP in front, an `ObjectStore` and a `Directory` behind. README.md explains it. */
export { setUwsLimits } from './http/load-uws.ts'
export { anyPort, assertPortFree } from './http/port.ts'
export { createGateway } from './gateway.ts'
export type { Front, FrontContext, Request } from './front.ts'
export { rateLimitMemory } from './rate-limits.ts'
export type { Gateway } from './gateway.ts'
export type { Answered, GatewayHealth } from './handler.ts'
export type { GatewayLimits, GatewayOptions, Limit } from './options.ts'
