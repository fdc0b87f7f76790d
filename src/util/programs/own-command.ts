/**
 * Returns the command line that starts this program again, with the same options of Node.
 *
 * Every command line of Node needs `--` before the script. Otherwise Node also reads an `--env-file` among the script's arguments: it would
 * drain a pipe, and run the modules that `NODE_OPTIONS` in that file names.
 */
export function ownCommand(): [program: string, ...args: string[]] {
  return [process.execPath, ...process.execArgv, "--", process.argv[1]!];
}
