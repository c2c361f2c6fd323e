// Original file: proto/anvil/v1/object.proto


export interface DeleteObjectResponse {
  /**
   * The version that was deleted, or the delete marker that was made.
   */
  'versionId'?: (string);
  'deleteMarker'?: (boolean);
}

export interface DeleteObjectResponse__Output {
  /**
   * The version that was deleted, or the delete marker that was made.
   */
  'versionId': (string);
  'deleteMarker': (boolean);
}
