import type * as grpc from '@grpc/grpc-js';
import type { MessageTypeDefinition } from '@grpc/proto-loader';

import type { ClassSpace as _anvil_v1_ClassSpace, ClassSpace__Output as _anvil_v1_ClassSpace__Output } from './anvil/v1/ClassSpace.ts';
import type { ClusterServiceClient as _anvil_v1_ClusterServiceClient, ClusterServiceDefinition as _anvil_v1_ClusterServiceDefinition } from './anvil/v1/ClusterService.ts';
import type { ClusterStatus as _anvil_v1_ClusterStatus, ClusterStatus__Output as _anvil_v1_ClusterStatus__Output } from './anvil/v1/ClusterStatus.ts';
import type { Database as _anvil_v1_Database, Database__Output as _anvil_v1_Database__Output } from './anvil/v1/Database.ts';
import type { Drain as _anvil_v1_Drain, Drain__Output as _anvil_v1_Drain__Output } from './anvil/v1/Drain.ts';
import type { Drive as _anvil_v1_Drive, Drive__Output as _anvil_v1_Drive__Output } from './anvil/v1/Drive.ts';
import type { Event as _anvil_v1_Event, Event__Output as _anvil_v1_Event__Output } from './anvil/v1/Event.ts';
import type { GetReportRequest as _anvil_v1_GetReportRequest, GetReportRequest__Output as _anvil_v1_GetReportRequest__Output } from './anvil/v1/GetReportRequest.ts';
import type { GetReportResponse as _anvil_v1_GetReportResponse, GetReportResponse__Output as _anvil_v1_GetReportResponse__Output } from './anvil/v1/GetReportResponse.ts';
import type { GetStatusRequest as _anvil_v1_GetStatusRequest, GetStatusRequest__Output as _anvil_v1_GetStatusRequest__Output } from './anvil/v1/GetStatusRequest.ts';
import type { Health as _anvil_v1_Health, Health__Output as _anvil_v1_Health__Output } from './anvil/v1/Health.ts';
import type { HealthCheck as _anvil_v1_HealthCheck, HealthCheck__Output as _anvil_v1_HealthCheck__Output } from './anvil/v1/HealthCheck.ts';
import type { ListEventsRequest as _anvil_v1_ListEventsRequest, ListEventsRequest__Output as _anvil_v1_ListEventsRequest__Output } from './anvil/v1/ListEventsRequest.ts';
import type { ListEventsResponse as _anvil_v1_ListEventsResponse, ListEventsResponse__Output as _anvil_v1_ListEventsResponse__Output } from './anvil/v1/ListEventsResponse.ts';
import type { MayStopRequest as _anvil_v1_MayStopRequest, MayStopRequest__Output as _anvil_v1_MayStopRequest__Output } from './anvil/v1/MayStopRequest.ts';
import type { MayStopResponse as _anvil_v1_MayStopResponse, MayStopResponse__Output as _anvil_v1_MayStopResponse__Output } from './anvil/v1/MayStopResponse.ts';
import type { Metadata as _anvil_v1_Metadata, Metadata__Output as _anvil_v1_Metadata__Output } from './anvil/v1/Metadata.ts';
import type { Node as _anvil_v1_Node, Node__Output as _anvil_v1_Node__Output } from './anvil/v1/Node.ts';
import type { PeerProblem as _anvil_v1_PeerProblem, PeerProblem__Output as _anvil_v1_PeerProblem__Output } from './anvil/v1/PeerProblem.ts';
import type { RateWindow as _anvil_v1_RateWindow, RateWindow__Output as _anvil_v1_RateWindow__Output } from './anvil/v1/RateWindow.ts';
import type { Rebalancing as _anvil_v1_Rebalancing, Rebalancing__Output as _anvil_v1_Rebalancing__Output } from './anvil/v1/Rebalancing.ts';
import type { Redundancy as _anvil_v1_Redundancy, Redundancy__Output as _anvil_v1_Redundancy__Output } from './anvil/v1/Redundancy.ts';
import type { Repair as _anvil_v1_Repair, Repair__Output as _anvil_v1_Repair__Output } from './anvil/v1/Repair.ts';
import type { Space as _anvil_v1_Space, Space__Output as _anvil_v1_Space__Output } from './anvil/v1/Space.ts';
import type { TakeTraceRequest as _anvil_v1_TakeTraceRequest, TakeTraceRequest__Output as _anvil_v1_TakeTraceRequest__Output } from './anvil/v1/TakeTraceRequest.ts';
import type { TakeTraceResponse as _anvil_v1_TakeTraceResponse, TakeTraceResponse__Output as _anvil_v1_TakeTraceResponse__Output } from './anvil/v1/TakeTraceResponse.ts';
import type { TimeSpent as _anvil_v1_TimeSpent, TimeSpent__Output as _anvil_v1_TimeSpent__Output } from './anvil/v1/TimeSpent.ts';
import type { TraceFilter as _anvil_v1_TraceFilter, TraceFilter__Output as _anvil_v1_TraceFilter__Output } from './anvil/v1/TraceFilter.ts';
import type { TraceLine as _anvil_v1_TraceLine, TraceLine__Output as _anvil_v1_TraceLine__Output } from './anvil/v1/TraceLine.ts';
import type { TracedNode as _anvil_v1_TracedNode, TracedNode__Output as _anvil_v1_TracedNode__Output } from './anvil/v1/TracedNode.ts';
import type { WatchStatusRequest as _anvil_v1_WatchStatusRequest, WatchStatusRequest__Output as _anvil_v1_WatchStatusRequest__Output } from './anvil/v1/WatchStatusRequest.ts';

type SubtypeConstructor<Constructor extends new (...args: any) => any, Subtype> = {
  new(...args: ConstructorParameters<Constructor>): Subtype;
};

export interface ProtoGrpcType {
  anvil: {
    v1: {
      ClassSpace: MessageTypeDefinition<_anvil_v1_ClassSpace, _anvil_v1_ClassSpace__Output>
      /**
       * The state of the cluster of one region. Administrators only.
       */
      ClusterService: SubtypeConstructor<typeof grpc.Client, _anvil_v1_ClusterServiceClient> & { service: _anvil_v1_ClusterServiceDefinition }
      ClusterStatus: MessageTypeDefinition<_anvil_v1_ClusterStatus, _anvil_v1_ClusterStatus__Output>
      Database: MessageTypeDefinition<_anvil_v1_Database, _anvil_v1_Database__Output>
      Drain: MessageTypeDefinition<_anvil_v1_Drain, _anvil_v1_Drain__Output>
      Drive: MessageTypeDefinition<_anvil_v1_Drive, _anvil_v1_Drive__Output>
      Event: MessageTypeDefinition<_anvil_v1_Event, _anvil_v1_Event__Output>
      GetReportRequest: MessageTypeDefinition<_anvil_v1_GetReportRequest, _anvil_v1_GetReportRequest__Output>
      GetReportResponse: MessageTypeDefinition<_anvil_v1_GetReportResponse, _anvil_v1_GetReportResponse__Output>
      GetStatusRequest: MessageTypeDefinition<_anvil_v1_GetStatusRequest, _anvil_v1_GetStatusRequest__Output>
      Health: MessageTypeDefinition<_anvil_v1_Health, _anvil_v1_Health__Output>
      HealthCheck: MessageTypeDefinition<_anvil_v1_HealthCheck, _anvil_v1_HealthCheck__Output>
      ListEventsRequest: MessageTypeDefinition<_anvil_v1_ListEventsRequest, _anvil_v1_ListEventsRequest__Output>
      ListEventsResponse: MessageTypeDefinition<_anvil_v1_ListEventsResponse, _anvil_v1_ListEventsResponse__Output>
      MayStopRequest: MessageTypeDefinition<_anvil_v1_MayStopRequest, _anvil_v1_MayStopRequest__Output>
      MayStopResponse: MessageTypeDefinition<_anvil_v1_MayStopResponse, _anvil_v1_MayStopResponse__Output>
      Metadata: MessageTypeDefinition<_anvil_v1_Metadata, _anvil_v1_Metadata__Output>
      Node: MessageTypeDefinition<_anvil_v1_Node, _anvil_v1_Node__Output>
      PeerProblem: MessageTypeDefinition<_anvil_v1_PeerProblem, _anvil_v1_PeerProblem__Output>
      RateWindow: MessageTypeDefinition<_anvil_v1_RateWindow, _anvil_v1_RateWindow__Output>
      Rebalancing: MessageTypeDefinition<_anvil_v1_Rebalancing, _anvil_v1_Rebalancing__Output>
      Redundancy: MessageTypeDefinition<_anvil_v1_Redundancy, _anvil_v1_Redundancy__Output>
      Repair: MessageTypeDefinition<_anvil_v1_Repair, _anvil_v1_Repair__Output>
      Space: MessageTypeDefinition<_anvil_v1_Space, _anvil_v1_Space__Output>
      TakeTraceRequest: MessageTypeDefinition<_anvil_v1_TakeTraceRequest, _anvil_v1_TakeTraceRequest__Output>
      TakeTraceResponse: MessageTypeDefinition<_anvil_v1_TakeTraceResponse, _anvil_v1_TakeTraceResponse__Output>
      TimeSpent: MessageTypeDefinition<_anvil_v1_TimeSpent, _anvil_v1_TimeSpent__Output>
      TraceFilter: MessageTypeDefinition<_anvil_v1_TraceFilter, _anvil_v1_TraceFilter__Output>
      TraceLine: MessageTypeDefinition<_anvil_v1_TraceLine, _anvil_v1_TraceLine__Output>
      TracedNode: MessageTypeDefinition<_anvil_v1_TracedNode, _anvil_v1_TracedNode__Output>
      WatchStatusRequest: MessageTypeDefinition<_anvil_v1_WatchStatusRequest, _anvil_v1_WatchStatusRequest__Output>
    }
  }
}

