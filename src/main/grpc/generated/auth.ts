import type * as grpc from '@grpc/grpc-js';
import type { MessageTypeDefinition } from '@grpc/proto-loader';

import type { AuthServiceClient as _anvil_v1_AuthServiceClient, AuthServiceDefinition as _anvil_v1_AuthServiceDefinition } from './anvil/v1/AuthService.ts';
import type { GetAccessTokenRequest as _anvil_v1_GetAccessTokenRequest, GetAccessTokenRequest__Output as _anvil_v1_GetAccessTokenRequest__Output } from './anvil/v1/GetAccessTokenRequest.ts';
import type { GetAccessTokenResponse as _anvil_v1_GetAccessTokenResponse, GetAccessTokenResponse__Output as _anvil_v1_GetAccessTokenResponse__Output } from './anvil/v1/GetAccessTokenResponse.ts';
import type { GetChallengeRequest as _anvil_v1_GetChallengeRequest, GetChallengeRequest__Output as _anvil_v1_GetChallengeRequest__Output } from './anvil/v1/GetChallengeRequest.ts';
import type { GetChallengeResponse as _anvil_v1_GetChallengeResponse, GetChallengeResponse__Output as _anvil_v1_GetChallengeResponse__Output } from './anvil/v1/GetChallengeResponse.ts';

type SubtypeConstructor<Constructor extends new (...args: any) => any, Subtype> = {
  new(...args: ConstructorParameters<Constructor>): Subtype;
};

export interface ProtoGrpcType {
  anvil: {
    v1: {
      /**
       * Access tokens for the other services. docs/reference/grpc.md shows how a client proves that it has a secret without sending it.
       */
      AuthService: SubtypeConstructor<typeof grpc.Client, _anvil_v1_AuthServiceClient> & { service: _anvil_v1_AuthServiceDefinition }
      GetAccessTokenRequest: MessageTypeDefinition<_anvil_v1_GetAccessTokenRequest, _anvil_v1_GetAccessTokenRequest__Output>
      GetAccessTokenResponse: MessageTypeDefinition<_anvil_v1_GetAccessTokenResponse, _anvil_v1_GetAccessTokenResponse__Output>
      GetChallengeRequest: MessageTypeDefinition<_anvil_v1_GetChallengeRequest, _anvil_v1_GetChallengeRequest__Output>
      GetChallengeResponse: MessageTypeDefinition<_anvil_v1_GetChallengeResponse, _anvil_v1_GetChallengeResponse__Output>
    }
  }
}

