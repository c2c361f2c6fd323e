/** A client may name a KMS key by its name, by an alias, or by the ARN of either. */

interface NamedKey {
  name: string
  arn: string
}

export const namesOfKmsKey = ({ name, arn }: NamedKey): string[] => [
  arn,
  name,
  `alias/${name}`,
  arn.replace(':key/', ':alias/'),
]

export function findKmsKey<Key extends NamedKey>(keys: readonly Key[], name: string): Key | undefined {
  const plain = name.replace(/^alias\//, '').replace(/^(arn:aws:kms:[^:]*:\d+:)alias\//, '$1key/')
  return keys.find((key) => key.name === plain || key.arn === plain)
}
