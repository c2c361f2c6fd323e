import type { RequestHeaders } from '../http/headers.ts'

/** Whether `mc` or one of MinIO's SDKs has sent the request. Their User-Agent begins with `MinIO (linux; amd64)`. */
export const isMinioClient = (headers: RequestHeaders): boolean =>
  headers.get('user-agent')?.startsWith('MinIO (') === true
