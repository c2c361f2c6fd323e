// Original file: proto/anvil/v1/cluster.proto

import type { HealthCheck as _anvil_v1_HealthCheck, HealthCheck__Output as _anvil_v1_HealthCheck__Output } from '../../anvil/v1/HealthCheck.ts';

export interface Health {
  /**
   * The highest severity of the checks: ok, warning or critical.
   */
  'status'?: (string);
  /**
   * The checks that fail, most urgent first. docs/operate/health.md explains each.
   */
  'checks'?: (_anvil_v1_HealthCheck)[];
}

export interface Health__Output {
  /**
   * The highest severity of the checks: ok, warning or critical.
   */
  'status': (string);
  /**
   * The checks that fail, most urgent first. docs/operate/health.md explains each.
   */
  'checks': (_anvil_v1_HealthCheck__Output)[];
}
