/**
 * The console: a browser app without a server of its own. It uses S3 (/s3), IAM (/iam) and the node's own API
 * (/api/v1).
 *
 * | folder | contents |
 * |---|---|
 * | api | requests, and the types of their answers |
 * | transfer | uploads |
 * | ui | elements that all pages use, such as buttons and dialogs |
 * | pages | the pages |
 *
 * Rules: JavaScript never holds a whole credential: it has the proof, the browser has the cookie.
 * The console does not guess permissions: it sends the request and shows the node's refusal.
 * Every action works with the keyboard. The tests test/e2e/console-*.test.ts use the console in a browser.
 */
import { render } from 'preact'
import { takeProofFromAddress } from './api/proof.ts'
import { App } from './app.tsx'
import { showTheme } from './theme.ts'

takeProofFromAddress()
showTheme()
render(<App />, document.getElementById('app')!)
