// Original file: proto/anvil/v1/object.proto

import type { Long } from '@grpc/proto-loader';

/**
 * A read whose condition does not hold ends with FAILED_PRECONDITION.
 */
export interface ReadConditions {
  'ifMatch'?: (string);
  'ifNoneMatch'?: (string);
  'ifModifiedSinceMs'?: (number | string | Long);
  'ifUnmodifiedSinceMs'?: (number | string | Long);
  '_ifModifiedSinceMs'?: "ifModifiedSinceMs";
  '_ifUnmodifiedSinceMs'?: "ifUnmodifiedSinceMs";
}

/**
 * A read whose condition does not hold ends with FAILED_PRECONDITION.
 */
export interface ReadConditions__Output {
  'ifMatch': (string);
  'ifNoneMatch': (string);
  'ifModifiedSinceMs'?: (number);
  'ifUnmodifiedSinceMs'?: (number);
  '_ifModifiedSinceMs'?: "ifModifiedSinceMs";
  '_ifUnmodifiedSinceMs'?: "ifUnmodifiedSinceMs";
}
