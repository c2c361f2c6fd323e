/** Replaces this process by a new one with the same id and arguments, so that no service manager is needed. */
export function restartProcess(): void {
  process.execve!(process.execPath, [process.execPath, ...process.execArgv, ...process.argv.slice(1)])
}
