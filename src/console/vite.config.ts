/**
 * Builds the browser app into dist/console, which the node serves. `node scripts/setup.mjs` runs it when a source has
 * changed.
 */
import { defineConfig } from 'vite'

export default defineConfig({
  root: import.meta.dirname,
  // The console checks policies with the node's own parser.
  resolve: { alias: { 'node:net': `${import.meta.dirname}/node-net.ts` } },
  cacheDir: '../../.cache/vite',
  build: {
    outDir: '../../dist/console',
    emptyOutDir: true,
    target: 'es2023',
    // The Content-Security-Policy of the console forbids `data:` for fonts and scripts.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
  },
})
