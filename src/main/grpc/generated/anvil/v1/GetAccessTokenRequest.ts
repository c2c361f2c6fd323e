// Original file: proto/anvil/v1/auth.proto


export interface GetAccessTokenRequest {
  /**
   * The app's client id: its S3 access key.
   */
  'clientId'?: (string);
  /**
   * Its secret, instead of challenge and proof. Only over TLS or from the same host.
   */
  'clientSecret'?: (string);
  /**
   * From GetChallenge of the same node.
   */
  'challenge'?: (string);
  /**
   * HMAC-SHA256, in hex, with the app's secret as its key, of three lines joined by \n:
   * /anvil.v1.AuthService/GetAccessToken, the client id, the challenge. While the app rotates, either secret will do.
   */
  'proof'?: (string);
  /**
   * A session policy, in JSON. The token may do only what both this policy and the user's policies allow.
   */
  'policy'?: (string);
}

export interface GetAccessTokenRequest__Output {
  /**
   * The app's client id: its S3 access key.
   */
  'clientId': (string);
  /**
   * Its secret, instead of challenge and proof. Only over TLS or from the same host.
   */
  'clientSecret': (string);
  /**
   * From GetChallenge of the same node.
   */
  'challenge': (string);
  /**
   * HMAC-SHA256, in hex, with the app's secret as its key, of three lines joined by \n:
   * /anvil.v1.AuthService/GetAccessToken, the client id, the challenge. While the app rotates, either secret will do.
   */
  'proof': (string);
  /**
   * A session policy, in JSON. The token may do only what both this policy and the user's policies allow.
   */
  'policy': (string);
}
