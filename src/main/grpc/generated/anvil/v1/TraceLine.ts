// Original file: proto/anvil/v1/cluster.proto

import type { TimeSpent as _anvil_v1_TimeSpent, TimeSpent__Output as _anvil_v1_TimeSpent__Output } from '../../anvil/v1/TimeSpent.ts';

/**
 * docs/operate/trace-and-report.md explains the fields.
 */
export interface TraceLine {
  'host'?: (string);
  'nodeId'?: (string);
  'requestId'?: (string);
  'startedMs'?: (number | string);
  'durationMs'?: (number | string);
  'firstByteMs'?: (number | string);
  /**
   * Not set if the request began before the trace.
   */
  'spent'?: (_anvil_v1_TimeSpent | null);
  'operation'?: (string);
  'method'?: (string);
  'path'?: (string);
  'query'?: (string);
  'bucket'?: (string);
  'key'?: (string);
  'tenant'?: (string);
  'user'?: (string);
  'client'?: (string);
  'userAgent'?: (string);
  'status'?: (number);
  'error'?: (string);
  'aborted'?: (boolean);
  'receivedBytes'?: (number | string);
  'sentBytes'?: (number | string);
}

/**
 * docs/operate/trace-and-report.md explains the fields.
 */
export interface TraceLine__Output {
  'host': (string);
  'nodeId': (string);
  'requestId': (string);
  'startedMs': (number);
  'durationMs': (number);
  'firstByteMs': (number);
  /**
   * Not set if the request began before the trace.
   */
  'spent': (_anvil_v1_TimeSpent__Output | null);
  'operation': (string);
  'method': (string);
  'path': (string);
  'query': (string);
  'bucket': (string);
  'key': (string);
  'tenant': (string);
  'user': (string);
  'client': (string);
  'userAgent': (string);
  'status': (number);
  'error': (string);
  'aborted': (boolean);
  'receivedBytes': (number);
  'sentBytes': (number);
}
