const SHORT_NAMES: ReadonlyMap<string, string> = new Map([
  ["a", "attach"],
  ["c", "cpu-shares"],
  ["d", "detach"],
  ["e", "env"],
  ["h", "hostname"],
  ["i", "interactive"],
  ["l", "label"],
  ["m", "memory"],
  ["p", "publish"],
  ["P", "publish-all"],
  ["q", "quiet"],
  ["t", "tty"],
  ["u", "user"],
  ["v", "volume"],
  ["w", "workdir"],
]);

/**
 * The long name of the `docker run` option that the key of a DockerInfo parameter stands for: `-e`, `e` and `--env` are all `env`.
 * Code that applies, authorizes or redacts a parameter must use this function, so that all of them agree on its meaning.
 */
export function dockerParameterName(key: string | undefined): string {
  const name = (key ?? "").replace(/^-+/, "");
  return name.length === 1 ? (SHORT_NAMES.get(name) ?? name) : name;
}
