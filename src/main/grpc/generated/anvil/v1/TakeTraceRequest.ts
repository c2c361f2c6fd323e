// Original file: proto/anvil/v1/cluster.proto

import type { TraceFilter as _anvil_v1_TraceFilter, TraceFilter__Output as _anvil_v1_TraceFilter__Output } from '../../anvil/v1/TraceFilter.ts';

export interface TakeTraceRequest {
  /**
   * A random text of at most 100 characters, the same in all calls of one reader.
   */
  'readerId'?: (string);
  'filter'?: (_anvil_v1_TraceFilter | null);
}

export interface TakeTraceRequest__Output {
  /**
   * A random text of at most 100 characters, the same in all calls of one reader.
   */
  'readerId': (string);
  'filter': (_anvil_v1_TraceFilter__Output | null);
}
