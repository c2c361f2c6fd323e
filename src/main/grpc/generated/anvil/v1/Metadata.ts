// Original file: proto/anvil/v1/cluster.proto

import type { Database as _anvil_v1_Database, Database__Output as _anvil_v1_Database__Output } from '../../anvil/v1/Database.ts';

export interface Metadata {
  'global'?: (_anvil_v1_Database | null);
  'regional'?: (_anvil_v1_Database | null);
  /**
   * What happens when the host of the database stops or is lost, as lines for people. Empty for the embedded Postgres of a
   * single node, and for servers of the operator that are not mirrored.
   */
  'standbys'?: (string)[];
}

export interface Metadata__Output {
  'global': (_anvil_v1_Database__Output | null);
  'regional': (_anvil_v1_Database__Output | null);
  /**
   * What happens when the host of the database stops or is lost, as lines for people. Empty for the embedded Postgres of a
   * single node, and for servers of the operator that are not mirrored.
   */
  'standbys': (string)[];
}
