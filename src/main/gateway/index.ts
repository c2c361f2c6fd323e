/**
 * The S3 gateway: S3 over HTTP in front, an `ObjectStore` and a `Directory` behind. It holds no state but that of
 * running requests. docs/reference/s3-compatibility.md lists its operations and how they differ from AWS.
 *
 * The way of a request:
 * 1. http/exchange.ts takes it off the connection. Its body waits until somebody reads it (http/request-body.ts).
 * 2. handler.ts finds the bucket and key (request/address.ts) and the operation (router.ts).
 * 3. auth/ finds the caller by the signature.
 * 4. shares.ts refuses callers with more than their share of something that is scarce.
 * 5. call.ts finds the bucket. The operation parses headers (request/) and documents (xml/) into a plan: what it will
 *    do.
 * 6. permissions/ asks src/main/access whether the caller may do all of that. Then the plan runs.
 * 7. handler.ts adds the headers that every answer has, errors too, and http/exchange.ts sends it. errors.ts turns
 *    failures into S3's codes.
 *
 * Visitors of websites (ANVIL_WEBSITE_DOMAIN) go another way after step 1: website.ts turns each into anonymous reads.
 *
 * Rules:
 * - A request is at most one operation, and a write with a sub-resource is never the operation without one
 *   (router.test.ts).
 * - A request needs the actions that AWS lists for it, and conditions see what it does (test/e2e/permissions.test.ts).
 * - An input of AWS's model is used, refused, or known to be harmless (test/e2e/request-inputs.test.ts).
 * - No request holds a thread for long: loops over what a client chooses give it up in between (bench/stalls.ts).
 * - A signature is accepted only for the request that was signed (test/fuzz/targets/signatures.ts).
 * - Who may not list a bucket does not learn which keys exist (test/integration/gateway/buckets.test.ts).
 * - Bodies of objects are never held whole. A sink that is full stops the client (test/integration/gateway/raw.test.ts,
 *   forms.test.ts).
 * - When a request ends, its memory, its upload and its read are freed, however it ended (the `stop` of
 *   test/integration/gateway/harness.ts).
 * - Nothing behind a request whose end is ambiguous is served (test/hostile/smuggling.test.ts).
 * - No answer and no line of the log has a secret (test/hostile/requests.test.ts).
 *
 * To add an operation: a file in operations/ with its declaration (operations/operation.ts) and its name in
 * operations/index.ts, then `npm run generate:s3-table`. catalogue.ts knows already which requests it answers. An
 * operation whose caller is named in the body declares `authenticates`; operations/post-object.ts is the example.
 *
 * Listen only after `assertPortFree`: uWebSockets.js shares ports, so a second process on the same one is no error by
 * itself.
 */
export { setUwsLimits } from './http/load-uws.ts'
export { anyPort, assertPortFree } from './http/port.ts'
export { createGateway } from './gateway.ts'
export type { Front, FrontContext, Request } from './front.ts'
export { rateLimitMemory } from './rate-limits.ts'
export type { Answered, Gateway, GatewayHealth, GatewayLimits, GatewayOptions, Limit } from './gateway.ts'
