// Original file: proto/anvil/v1/cluster.proto

import type { Node as _anvil_v1_Node, Node__Output as _anvil_v1_Node__Output } from '../../anvil/v1/Node.ts';
import type { Redundancy as _anvil_v1_Redundancy, Redundancy__Output as _anvil_v1_Redundancy__Output } from '../../anvil/v1/Redundancy.ts';
import type { Metadata as _anvil_v1_Metadata, Metadata__Output as _anvil_v1_Metadata__Output } from '../../anvil/v1/Metadata.ts';
import type { PeerProblem as _anvil_v1_PeerProblem, PeerProblem__Output as _anvil_v1_PeerProblem__Output } from '../../anvil/v1/PeerProblem.ts';
import type { Rebalancing as _anvil_v1_Rebalancing, Rebalancing__Output as _anvil_v1_Rebalancing__Output } from '../../anvil/v1/Rebalancing.ts';
import type { Repair as _anvil_v1_Repair, Repair__Output as _anvil_v1_Repair__Output } from '../../anvil/v1/Repair.ts';
import type { RateWindow as _anvil_v1_RateWindow, RateWindow__Output as _anvil_v1_RateWindow__Output } from '../../anvil/v1/RateWindow.ts';
import type { Health as _anvil_v1_Health, Health__Output as _anvil_v1_Health__Output } from '../../anvil/v1/Health.ts';
import type { Space as _anvil_v1_Space, Space__Output as _anvil_v1_Space__Output } from '../../anvil/v1/Space.ts';

export interface ClusterStatus {
  'deploymentId'?: (string);
  'region'?: (string);
  /**
   * The node that answers.
   */
  'nodeId'?: (string);
  'nodes'?: (_anvil_v1_Node)[];
  'redundancy'?: (_anvil_v1_Redundancy | null);
  'metadata'?: (_anvil_v1_Metadata | null);
  /**
   * The details of health.checks as plain lines, with ids instead of names; most urgent first.
   */
  'warnings'?: (string)[];
  /**
   * Peers that this node could not have.
   */
  'problems'?: (_anvil_v1_PeerProblem)[];
  /**
   * Set while data moves so that all drives are equally full.
   */
  'rebalancing'?: (_anvil_v1_Rebalancing | null);
  /**
   * Bytes a second that each node may write now for repair, drains and rebalancing. 0: no limit, and the work gives way to clients.
   */
  'moveRate'?: (number | string);
  /**
   * Set while data is protected less than it could be.
   */
  'repair'?: (_anvil_v1_Repair | null);
  /**
   * Other rates at some hours of the day.
   */
  'rateWindows'?: (_anvil_v1_RateWindow)[];
  /**
   * The largest UDP payload that reaches other nodes from the node that answers: on the worst path, and on the best. 0: no peers.
   */
  'smallestPacketBytes'?: (number | string);
  'largestPacketBytes'?: (number | string);
  'health'?: (_anvil_v1_Health | null);
  /**
   * What the drives hold. Not set until the node has the figures.
   */
  'space'?: (_anvil_v1_Space | null);
}

export interface ClusterStatus__Output {
  'deploymentId': (string);
  'region': (string);
  /**
   * The node that answers.
   */
  'nodeId': (string);
  'nodes': (_anvil_v1_Node__Output)[];
  'redundancy': (_anvil_v1_Redundancy__Output | null);
  'metadata': (_anvil_v1_Metadata__Output | null);
  /**
   * The details of health.checks as plain lines, with ids instead of names; most urgent first.
   */
  'warnings': (string)[];
  /**
   * Peers that this node could not have.
   */
  'problems': (_anvil_v1_PeerProblem__Output)[];
  /**
   * Set while data moves so that all drives are equally full.
   */
  'rebalancing': (_anvil_v1_Rebalancing__Output | null);
  /**
   * Bytes a second that each node may write now for repair, drains and rebalancing. 0: no limit, and the work gives way to clients.
   */
  'moveRate': (number);
  /**
   * Set while data is protected less than it could be.
   */
  'repair': (_anvil_v1_Repair__Output | null);
  /**
   * Other rates at some hours of the day.
   */
  'rateWindows': (_anvil_v1_RateWindow__Output)[];
  /**
   * The largest UDP payload that reaches other nodes from the node that answers: on the worst path, and on the best. 0: no peers.
   */
  'smallestPacketBytes': (number);
  'largestPacketBytes': (number);
  'health': (_anvil_v1_Health__Output | null);
  /**
   * What the drives hold. Not set until the node has the figures.
   */
  'space': (_anvil_v1_Space__Output | null);
}
