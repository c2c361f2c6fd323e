/** The services of proto/anvil/v1, loaded from the .proto files. Reflection serves the same definitions. */
import { fileURLToPath } from 'node:url'
import { loadPackageDefinition } from '@grpc/grpc-js'
import { loadSync } from '@grpc/proto-loader'
import type { ProtoGrpcType as AuthTypes } from './generated/auth.ts'
import type { ProtoGrpcType as BucketTypes } from './generated/bucket.ts'
import type { ProtoGrpcType as ClusterTypes } from './generated/cluster.ts'
import type { ProtoGrpcType as ObjectTypes } from './generated/object.ts'

const PROTO_DIR = fileURLToPath(new URL('../../../proto', import.meta.url))
const FILES = ['auth', 'bucket', 'cluster', 'object'].map((name) => `anvil/v1/${name}.proto`)

/**
 * The loaded .proto files. Keep the options equal to those in scripts/generate-grpc-types.mjs, or the generated types
 * will be wrong.
 */
export const packageDefinition = loadSync(FILES, {
  includeDirs: [PROTO_DIR],
  longs: Number,
  enums: String,
  defaults: true,
  oneofs: true,
})

const types = loadPackageDefinition(packageDefinition) as unknown as AuthTypes &
  BucketTypes &
  ClusterTypes &
  ObjectTypes

export const { AuthService, BucketService, ClusterService, ObjectService } = types.anvil.v1
