// Original file: proto/anvil/v1/cluster.proto

import type * as grpc from '@grpc/grpc-js'
import type { MethodDefinition } from '@grpc/proto-loader'
import type { ClusterStatus as _anvil_v1_ClusterStatus, ClusterStatus__Output as _anvil_v1_ClusterStatus__Output } from '../../anvil/v1/ClusterStatus.ts';
import type { GetReportRequest as _anvil_v1_GetReportRequest, GetReportRequest__Output as _anvil_v1_GetReportRequest__Output } from '../../anvil/v1/GetReportRequest.ts';
import type { GetReportResponse as _anvil_v1_GetReportResponse, GetReportResponse__Output as _anvil_v1_GetReportResponse__Output } from '../../anvil/v1/GetReportResponse.ts';
import type { GetStatusRequest as _anvil_v1_GetStatusRequest, GetStatusRequest__Output as _anvil_v1_GetStatusRequest__Output } from '../../anvil/v1/GetStatusRequest.ts';
import type { ListEventsRequest as _anvil_v1_ListEventsRequest, ListEventsRequest__Output as _anvil_v1_ListEventsRequest__Output } from '../../anvil/v1/ListEventsRequest.ts';
import type { ListEventsResponse as _anvil_v1_ListEventsResponse, ListEventsResponse__Output as _anvil_v1_ListEventsResponse__Output } from '../../anvil/v1/ListEventsResponse.ts';
import type { MayStopRequest as _anvil_v1_MayStopRequest, MayStopRequest__Output as _anvil_v1_MayStopRequest__Output } from '../../anvil/v1/MayStopRequest.ts';
import type { MayStopResponse as _anvil_v1_MayStopResponse, MayStopResponse__Output as _anvil_v1_MayStopResponse__Output } from '../../anvil/v1/MayStopResponse.ts';
import type { TakeTraceRequest as _anvil_v1_TakeTraceRequest, TakeTraceRequest__Output as _anvil_v1_TakeTraceRequest__Output } from '../../anvil/v1/TakeTraceRequest.ts';
import type { TakeTraceResponse as _anvil_v1_TakeTraceResponse, TakeTraceResponse__Output as _anvil_v1_TakeTraceResponse__Output } from '../../anvil/v1/TakeTraceResponse.ts';
import type { WatchStatusRequest as _anvil_v1_WatchStatusRequest, WatchStatusRequest__Output as _anvil_v1_WatchStatusRequest__Output } from '../../anvil/v1/WatchStatusRequest.ts';

/**
 * The state of the cluster of one region. Administrators only.
 */
export interface ClusterServiceClient extends grpc.Client {
  /**
   * What `anvil cluster report` writes. It may take ten seconds, and be larger than the 4 MB that gRPC clients accept by default.
   */
  GetReport(argument: _anvil_v1_GetReportRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_GetReportResponse__Output>): grpc.ClientUnaryCall;
  GetReport(argument: _anvil_v1_GetReportRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_GetReportResponse__Output>): grpc.ClientUnaryCall;
  GetReport(argument: _anvil_v1_GetReportRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_GetReportResponse__Output>): grpc.ClientUnaryCall;
  GetReport(argument: _anvil_v1_GetReportRequest, callback: grpc.requestCallback<_anvil_v1_GetReportResponse__Output>): grpc.ClientUnaryCall;
  /**
   * What `anvil cluster report` writes. It may take ten seconds, and be larger than the 4 MB that gRPC clients accept by default.
   */
  getReport(argument: _anvil_v1_GetReportRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_GetReportResponse__Output>): grpc.ClientUnaryCall;
  getReport(argument: _anvil_v1_GetReportRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_GetReportResponse__Output>): grpc.ClientUnaryCall;
  getReport(argument: _anvil_v1_GetReportRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_GetReportResponse__Output>): grpc.ClientUnaryCall;
  getReport(argument: _anvil_v1_GetReportRequest, callback: grpc.requestCallback<_anvil_v1_GetReportResponse__Output>): grpc.ClientUnaryCall;

  GetStatus(argument: _anvil_v1_GetStatusRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ClusterStatus__Output>): grpc.ClientUnaryCall;
  GetStatus(argument: _anvil_v1_GetStatusRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_ClusterStatus__Output>): grpc.ClientUnaryCall;
  GetStatus(argument: _anvil_v1_GetStatusRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ClusterStatus__Output>): grpc.ClientUnaryCall;
  GetStatus(argument: _anvil_v1_GetStatusRequest, callback: grpc.requestCallback<_anvil_v1_ClusterStatus__Output>): grpc.ClientUnaryCall;
  getStatus(argument: _anvil_v1_GetStatusRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ClusterStatus__Output>): grpc.ClientUnaryCall;
  getStatus(argument: _anvil_v1_GetStatusRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_ClusterStatus__Output>): grpc.ClientUnaryCall;
  getStatus(argument: _anvil_v1_GetStatusRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ClusterStatus__Output>): grpc.ClientUnaryCall;
  getStatus(argument: _anvil_v1_GetStatusRequest, callback: grpc.requestCallback<_anvil_v1_ClusterStatus__Output>): grpc.ClientUnaryCall;

  /**
   * What happened in the region, in the order in which it was written down, at most 1000 events at a time. Kept for 30 days.
   */
  ListEvents(argument: _anvil_v1_ListEventsRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListEventsResponse__Output>): grpc.ClientUnaryCall;
  ListEvents(argument: _anvil_v1_ListEventsRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_ListEventsResponse__Output>): grpc.ClientUnaryCall;
  ListEvents(argument: _anvil_v1_ListEventsRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListEventsResponse__Output>): grpc.ClientUnaryCall;
  ListEvents(argument: _anvil_v1_ListEventsRequest, callback: grpc.requestCallback<_anvil_v1_ListEventsResponse__Output>): grpc.ClientUnaryCall;
  /**
   * What happened in the region, in the order in which it was written down, at most 1000 events at a time. Kept for 30 days.
   */
  listEvents(argument: _anvil_v1_ListEventsRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListEventsResponse__Output>): grpc.ClientUnaryCall;
  listEvents(argument: _anvil_v1_ListEventsRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_ListEventsResponse__Output>): grpc.ClientUnaryCall;
  listEvents(argument: _anvil_v1_ListEventsRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListEventsResponse__Output>): grpc.ClientUnaryCall;
  listEvents(argument: _anvil_v1_ListEventsRequest, callback: grpc.requestCallback<_anvil_v1_ListEventsResponse__Output>): grpc.ClientUnaryCall;

  /**
   * Whether a node may be stopped now, without failed requests.
   */
  MayStop(argument: _anvil_v1_MayStopRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_MayStopResponse__Output>): grpc.ClientUnaryCall;
  MayStop(argument: _anvil_v1_MayStopRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_MayStopResponse__Output>): grpc.ClientUnaryCall;
  MayStop(argument: _anvil_v1_MayStopRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_MayStopResponse__Output>): grpc.ClientUnaryCall;
  MayStop(argument: _anvil_v1_MayStopRequest, callback: grpc.requestCallback<_anvil_v1_MayStopResponse__Output>): grpc.ClientUnaryCall;
  /**
   * Whether a node may be stopped now, without failed requests.
   */
  mayStop(argument: _anvil_v1_MayStopRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_MayStopResponse__Output>): grpc.ClientUnaryCall;
  mayStop(argument: _anvil_v1_MayStopRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_MayStopResponse__Output>): grpc.ClientUnaryCall;
  mayStop(argument: _anvil_v1_MayStopRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_MayStopResponse__Output>): grpc.ClientUnaryCall;
  mayStop(argument: _anvil_v1_MayStopRequest, callback: grpc.requestCallback<_anvil_v1_MayStopResponse__Output>): grpc.ClientUnaryCall;

  /**
   * The requests of all nodes that have ended since the reader's last call. The first call begins the trace. It ends 15 s after the last.
   */
  TakeTrace(argument: _anvil_v1_TakeTraceRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_TakeTraceResponse__Output>): grpc.ClientUnaryCall;
  TakeTrace(argument: _anvil_v1_TakeTraceRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_TakeTraceResponse__Output>): grpc.ClientUnaryCall;
  TakeTrace(argument: _anvil_v1_TakeTraceRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_TakeTraceResponse__Output>): grpc.ClientUnaryCall;
  TakeTrace(argument: _anvil_v1_TakeTraceRequest, callback: grpc.requestCallback<_anvil_v1_TakeTraceResponse__Output>): grpc.ClientUnaryCall;
  /**
   * The requests of all nodes that have ended since the reader's last call. The first call begins the trace. It ends 15 s after the last.
   */
  takeTrace(argument: _anvil_v1_TakeTraceRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_TakeTraceResponse__Output>): grpc.ClientUnaryCall;
  takeTrace(argument: _anvil_v1_TakeTraceRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_TakeTraceResponse__Output>): grpc.ClientUnaryCall;
  takeTrace(argument: _anvil_v1_TakeTraceRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_TakeTraceResponse__Output>): grpc.ClientUnaryCall;
  takeTrace(argument: _anvil_v1_TakeTraceRequest, callback: grpc.requestCallback<_anvil_v1_TakeTraceResponse__Output>): grpc.ClientUnaryCall;

  /**
   * The state now, and again whenever it changed, at most once a second.
   */
  WatchStatus(argument: _anvil_v1_WatchStatusRequest, metadata: grpc.Metadata, options?: grpc.CallOptions): grpc.ClientReadableStream<_anvil_v1_ClusterStatus__Output>;
  WatchStatus(argument: _anvil_v1_WatchStatusRequest, options?: grpc.CallOptions): grpc.ClientReadableStream<_anvil_v1_ClusterStatus__Output>;
  /**
   * The state now, and again whenever it changed, at most once a second.
   */
  watchStatus(argument: _anvil_v1_WatchStatusRequest, metadata: grpc.Metadata, options?: grpc.CallOptions): grpc.ClientReadableStream<_anvil_v1_ClusterStatus__Output>;
  watchStatus(argument: _anvil_v1_WatchStatusRequest, options?: grpc.CallOptions): grpc.ClientReadableStream<_anvil_v1_ClusterStatus__Output>;

}

/**
 * The state of the cluster of one region. Administrators only.
 */
export interface ClusterServiceHandlers extends grpc.UntypedServiceImplementation {
  /**
   * What `anvil cluster report` writes. It may take ten seconds, and be larger than the 4 MB that gRPC clients accept by default.
   */
  GetReport: grpc.handleUnaryCall<_anvil_v1_GetReportRequest__Output, _anvil_v1_GetReportResponse>;

  GetStatus: grpc.handleUnaryCall<_anvil_v1_GetStatusRequest__Output, _anvil_v1_ClusterStatus>;

  /**
   * What happened in the region, in the order in which it was written down, at most 1000 events at a time. Kept for 30 days.
   */
  ListEvents: grpc.handleUnaryCall<_anvil_v1_ListEventsRequest__Output, _anvil_v1_ListEventsResponse>;

  /**
   * Whether a node may be stopped now, without failed requests.
   */
  MayStop: grpc.handleUnaryCall<_anvil_v1_MayStopRequest__Output, _anvil_v1_MayStopResponse>;

  /**
   * The requests of all nodes that have ended since the reader's last call. The first call begins the trace. It ends 15 s after the last.
   */
  TakeTrace: grpc.handleUnaryCall<_anvil_v1_TakeTraceRequest__Output, _anvil_v1_TakeTraceResponse>;

  /**
   * The state now, and again whenever it changed, at most once a second.
   */
  WatchStatus: grpc.handleServerStreamingCall<_anvil_v1_WatchStatusRequest__Output, _anvil_v1_ClusterStatus>;

}

export interface ClusterServiceDefinition extends grpc.ServiceDefinition {
  GetReport: MethodDefinition<_anvil_v1_GetReportRequest, _anvil_v1_GetReportResponse, _anvil_v1_GetReportRequest__Output, _anvil_v1_GetReportResponse__Output>
  GetStatus: MethodDefinition<_anvil_v1_GetStatusRequest, _anvil_v1_ClusterStatus, _anvil_v1_GetStatusRequest__Output, _anvil_v1_ClusterStatus__Output>
  ListEvents: MethodDefinition<_anvil_v1_ListEventsRequest, _anvil_v1_ListEventsResponse, _anvil_v1_ListEventsRequest__Output, _anvil_v1_ListEventsResponse__Output>
  MayStop: MethodDefinition<_anvil_v1_MayStopRequest, _anvil_v1_MayStopResponse, _anvil_v1_MayStopRequest__Output, _anvil_v1_MayStopResponse__Output>
  TakeTrace: MethodDefinition<_anvil_v1_TakeTraceRequest, _anvil_v1_TakeTraceResponse, _anvil_v1_TakeTraceRequest__Output, _anvil_v1_TakeTraceResponse__Output>
  WatchStatus: MethodDefinition<_anvil_v1_WatchStatusRequest, _anvil_v1_ClusterStatus, _anvil_v1_WatchStatusRequest__Output, _anvil_v1_ClusterStatus__Output>
}
