// Original file: proto/anvil/v1/cluster.proto

import type { TraceLine as _anvil_v1_TraceLine, TraceLine__Output as _anvil_v1_TraceLine__Output } from '../../anvil/v1/TraceLine.ts';
import type { TracedNode as _anvil_v1_TracedNode, TracedNode__Output as _anvil_v1_TracedNode__Output } from '../../anvil/v1/TracedNode.ts';

export interface TakeTraceResponse {
  'lines'?: (_anvil_v1_TraceLine)[];
  /**
   * How many more requests have passed the filter, and found no room.
   */
  'dropped'?: (number | string);
  'nodes'?: (_anvil_v1_TracedNode)[];
}

export interface TakeTraceResponse__Output {
  'lines': (_anvil_v1_TraceLine__Output)[];
  /**
   * How many more requests have passed the filter, and found no room.
   */
  'dropped': (number);
  'nodes': (_anvil_v1_TracedNode__Output)[];
}
