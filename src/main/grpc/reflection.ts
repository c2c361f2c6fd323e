/** Serves reflection. Its fields have protobuf.js's names, such as `clientId`, and programs may rely on those. */
import type { Server } from '@grpc/grpc-js'
import { loadSync, type MessageTypeDefinition } from '@grpc/proto-loader'
import { ReflectionService } from '@grpc/reflection'
import { protoPath as healthProto } from 'grpc-health-check'
import { packageDefinition } from './services.ts'

type Message = { field?: { typeName?: string }[]; nestedType?: { name: string; options?: { mapEntry?: boolean } }[] }
type File = { messageType?: Message[] }

export function addReflection(server: Server): void {
  const codec = loadSync('google/protobuf/descriptor.proto')['google.protobuf.FileDescriptorProto']
  const { serialize, deserialize } = codec as MessageTypeDefinition<File, File>
  // Each message has the descriptors of all files.
  const message = packageDefinition['anvil.v1.Bucket'] as MessageTypeDefinition<object, object>
  const files = message.fileDescriptorProtos.map(deserialize)
  for (const file of files) file.messageType?.forEach(renameMapEntries)
  const anvil = { ...message, fileDescriptorProtos: files.map(serialize) }
  new ReflectionService({ anvil, ...loadSync(healthProto) }).addToServer(server)
}

/** The type of a map's entries must end in `Entry`. protobuf.js leaves that out, and grpcurl then refuses the file. */
function renameMapEntries({ field: fields = [], nestedType: nested = [] }: Message): void {
  for (const field of fields) {
    const entry = nested.find(({ name, options }) => options?.mapEntry === true && name === field.typeName)
    if (entry !== undefined) field.typeName = entry.name = `${entry.name}Entry`
  }
}
