// How tests get Dex, version 2.44: `npm run test:install` gets it. The commit is named because Dex's tags are not valid versions of a Go module.
module anvil-test-dex

go 1.24.0

require (
	github.com/dexidp/dex v0.0.0-20250829100637-2dce75009acf
	github.com/dexidp/dex/api/v2 v2.4.0
)
