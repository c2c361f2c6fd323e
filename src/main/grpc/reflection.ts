/** Serves reflection, with descriptors that agree with those that protoc makes of proto/. */
import type { Server } from '@grpc/grpc-js'
import { loadSync, type MessageTypeDefinition } from '@grpc/proto-loader'
import { ReflectionService } from '@grpc/reflection'
import { protoPath as healthProto } from 'grpc-health-check'
import { FILES, PROTO_DIR } from './services.ts'

interface Descriptor {
  name: string
  field?: { name: string; jsonName?: string; typeName?: string }[]
  nestedType?: Descriptor[]
  options?: { mapEntry?: boolean }
}
type FileDescriptor = { messageType?: Descriptor[] }

export function addReflection(server: Server): void {
  const definitions = loadSync([...FILES, healthProto], { includeDirs: [PROTO_DIR], keepCase: true })
  const codec = loadSync('google/protobuf/descriptor.proto')['google.protobuf.FileDescriptorProto']
  const { serialize, deserialize } = codec as MessageTypeDefinition<FileDescriptor, FileDescriptor>
  // Each message has the descriptors of all files.
  const message = definitions['anvil.v1.Bucket'] as MessageTypeDefinition<object, object>
  const files = message.fileDescriptorProtos.map(deserialize)
  for (const file of files) file.messageType?.forEach(correct)
  new ReflectionService({ all: { ...message, fileDescriptorProtos: files.map(serialize) } }).addToServer(server)
}

/** protobuf.js leaves out the JSON names, and names the entries of maps wrongly. Then grpcurl refuses the whole file. */
function correct({ field: fields = [], nestedType: nested = [] }: Descriptor): void {
  for (const field of fields) {
    field.jsonName = field.name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase())
    const entry = nested.find(({ name, options }) => options?.mapEntry === true && name === field.typeName)
    if (entry !== undefined)
      entry.name = field.typeName = `${field.jsonName.replace(/^./, (letter) => letter.toUpperCase())}Entry`
  }
  nested.forEach(correct)
}
