// Original file: proto/anvil/v1/object.proto


export interface Checksum {
  /**
   * As S3 names it: CRC32, CRC32C, CRC64NVME, SHA1, SHA256 and so on.
   */
  'algorithm'?: (string);
  /**
   * In base64. In a request, leave it empty to have the checksum computed and stored, but not compared.
   */
  'value'?: (string);
}

export interface Checksum__Output {
  /**
   * As S3 names it: CRC32, CRC32C, CRC64NVME, SHA1, SHA256 and so on.
   */
  'algorithm': (string);
  /**
   * In base64. In a request, leave it empty to have the checksum computed and stored, but not compared.
   */
  'value': (string);
}
