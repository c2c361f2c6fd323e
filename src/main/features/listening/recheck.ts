/** Checks a running request again, because its access key, its session or its permissions may have ended. */
import { authenticateAgain, signaturesNow } from '../../gateway/auth/again.ts'
import { emptyAnswer } from '../../gateway/http/answer.ts'
import type { Call } from '../../gateway/operations/operation.ts'
import type { Details } from '../../gateway/permissions/intent.ts'

/**
 * Returns the same call with the caller and the bucket as they are now.
 * @throws S3Error if the request would be refused now
 */
export async function recheck(call: Call, does: Details): Promise<Call> {
  const authentication = await authenticateAgain(call, signaturesNow(call))
  let checked = call
  await call.runAs(authentication, call.key, call.headers, (again) => {
    checked = again
    return { does, run: () => Promise.resolve(emptyAnswer(200)) }
  })
  return checked
}
