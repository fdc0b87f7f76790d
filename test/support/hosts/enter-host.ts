/** Preloaded into a Node process: re-executes it under the wrapper command that HOSTS lists for its name. See other-hosts.ts. */
const { HOSTS, NODE_OPTIONS, ...env } = process.env;
const hosts = Object.entries(JSON.parse(HOSTS!) as Record<string, string[]>);
const [, command] = hosts.find(([name]) => process.argv.some((arg) => arg === `--name=${name}` || arg === `--hostname=${name}`)) ?? [];
if (command !== undefined) {
  process.execve!("/usr/bin/env", ["env", ...command, process.execPath, ...process.execArgv, ...process.argv.slice(1)], env);
}
