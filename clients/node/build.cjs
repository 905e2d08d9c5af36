// Compiles src into dist. npm runs this before it packs the package or installs it by path, and in
// neither case does it install the compiler.
const { execSync } = require('node:child_process')
const { existsSync, rmSync } = require('node:fs')

process.chdir(__dirname)
const compiler = 'node_modules/typescript/bin/tsc'
// The settings of the npm that runs this script, such as --omit=dev, would be inherited.
const install = 'npm ci --include=dev --ignore-scripts --no-global --no-dry-run --prefix . --loglevel=error'
const run = command => execSync(command, { stdio: ['ignore', 2, 2] }) // stdout is for npm's own result

if (!existsSync(compiler)) run(install)
rmSync('dist', { recursive: true, force: true })
run(`node ${compiler}`)
