// Original file: proto/anvil/v1/auth.proto

import type * as grpc from '@grpc/grpc-js'
import type { MethodDefinition } from '@grpc/proto-loader'
import type { GetAccessTokenRequest as _anvil_v1_GetAccessTokenRequest, GetAccessTokenRequest__Output as _anvil_v1_GetAccessTokenRequest__Output } from '../../anvil/v1/GetAccessTokenRequest.ts';
import type { GetAccessTokenResponse as _anvil_v1_GetAccessTokenResponse, GetAccessTokenResponse__Output as _anvil_v1_GetAccessTokenResponse__Output } from '../../anvil/v1/GetAccessTokenResponse.ts';
import type { GetChallengeRequest as _anvil_v1_GetChallengeRequest, GetChallengeRequest__Output as _anvil_v1_GetChallengeRequest__Output } from '../../anvil/v1/GetChallengeRequest.ts';
import type { GetChallengeResponse as _anvil_v1_GetChallengeResponse, GetChallengeResponse__Output as _anvil_v1_GetChallengeResponse__Output } from '../../anvil/v1/GetChallengeResponse.ts';

/**
 * Access tokens for the other services. docs/reference/grpc.md shows how a client proves that it has a secret without sending it.
 */
export interface AuthServiceClient extends grpc.Client {
  /**
   * Exchanges the proof that the caller has an app's secret for a short-lived token. UNAUTHENTICATED when something in it is
   * not right, whatever it is.
   */
  GetAccessToken(argument: _anvil_v1_GetAccessTokenRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_GetAccessTokenResponse__Output>): grpc.ClientUnaryCall;
  GetAccessToken(argument: _anvil_v1_GetAccessTokenRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_GetAccessTokenResponse__Output>): grpc.ClientUnaryCall;
  GetAccessToken(argument: _anvil_v1_GetAccessTokenRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_GetAccessTokenResponse__Output>): grpc.ClientUnaryCall;
  GetAccessToken(argument: _anvil_v1_GetAccessTokenRequest, callback: grpc.requestCallback<_anvil_v1_GetAccessTokenResponse__Output>): grpc.ClientUnaryCall;
  /**
   * Exchanges the proof that the caller has an app's secret for a short-lived token. UNAUTHENTICATED when something in it is
   * not right, whatever it is.
   */
  getAccessToken(argument: _anvil_v1_GetAccessTokenRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_GetAccessTokenResponse__Output>): grpc.ClientUnaryCall;
  getAccessToken(argument: _anvil_v1_GetAccessTokenRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_GetAccessTokenResponse__Output>): grpc.ClientUnaryCall;
  getAccessToken(argument: _anvil_v1_GetAccessTokenRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_GetAccessTokenResponse__Output>): grpc.ClientUnaryCall;
  getAccessToken(argument: _anvil_v1_GetAccessTokenRequest, callback: grpc.requestCallback<_anvil_v1_GetAccessTokenResponse__Output>): grpc.ClientUnaryCall;

  /**
   * What a proof answers: good for one call to this node within a minute. For everyone.
   */
  GetChallenge(argument: _anvil_v1_GetChallengeRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_GetChallengeResponse__Output>): grpc.ClientUnaryCall;
  GetChallenge(argument: _anvil_v1_GetChallengeRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_GetChallengeResponse__Output>): grpc.ClientUnaryCall;
  GetChallenge(argument: _anvil_v1_GetChallengeRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_GetChallengeResponse__Output>): grpc.ClientUnaryCall;
  GetChallenge(argument: _anvil_v1_GetChallengeRequest, callback: grpc.requestCallback<_anvil_v1_GetChallengeResponse__Output>): grpc.ClientUnaryCall;
  /**
   * What a proof answers: good for one call to this node within a minute. For everyone.
   */
  getChallenge(argument: _anvil_v1_GetChallengeRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_GetChallengeResponse__Output>): grpc.ClientUnaryCall;
  getChallenge(argument: _anvil_v1_GetChallengeRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_GetChallengeResponse__Output>): grpc.ClientUnaryCall;
  getChallenge(argument: _anvil_v1_GetChallengeRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_GetChallengeResponse__Output>): grpc.ClientUnaryCall;
  getChallenge(argument: _anvil_v1_GetChallengeRequest, callback: grpc.requestCallback<_anvil_v1_GetChallengeResponse__Output>): grpc.ClientUnaryCall;

}

/**
 * Access tokens for the other services. docs/reference/grpc.md shows how a client proves that it has a secret without sending it.
 */
export interface AuthServiceHandlers extends grpc.UntypedServiceImplementation {
  /**
   * Exchanges the proof that the caller has an app's secret for a short-lived token. UNAUTHENTICATED when something in it is
   * not right, whatever it is.
   */
  GetAccessToken: grpc.handleUnaryCall<_anvil_v1_GetAccessTokenRequest__Output, _anvil_v1_GetAccessTokenResponse>;

  /**
   * What a proof answers: good for one call to this node within a minute. For everyone.
   */
  GetChallenge: grpc.handleUnaryCall<_anvil_v1_GetChallengeRequest__Output, _anvil_v1_GetChallengeResponse>;

}

export interface AuthServiceDefinition extends grpc.ServiceDefinition {
  GetAccessToken: MethodDefinition<_anvil_v1_GetAccessTokenRequest, _anvil_v1_GetAccessTokenResponse, _anvil_v1_GetAccessTokenRequest__Output, _anvil_v1_GetAccessTokenResponse__Output>
  GetChallenge: MethodDefinition<_anvil_v1_GetChallengeRequest, _anvil_v1_GetChallengeResponse, _anvil_v1_GetChallengeRequest__Output, _anvil_v1_GetChallengeResponse__Output>
}
