/** The entry of the console, the browser app. README.md has the overview and the rules. */
import { render } from 'preact'
import { takeProofFromAddress } from './api/proof.ts'
import { App } from './app.tsx'
import { showTheme } from './theme.ts'

takeProofFromAddress()
showTheme()
render(<App />, document.getElementById('app')!)
