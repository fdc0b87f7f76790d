/** Runs a script of examples/patroni with stand-ins for the programs that it calls. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";

const SCRIPT = join(import.meta.dirname, "../../examples/patroni/image/start-etcd");
/** The first `member add` takes effect, but fails. */
const ETCDCTL = `case $4 in
  list) cat members;;
  remove) : >members;;
  add) [ ! -s members ] && echo "2, unstarted, , $7" >members && ! mkdir added 2>/dev/null;;
esac`;

test("a replaced member of etcd rejoins although the reply to its request was lost", (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "start-etcd-"));
  t.teardown(() => rmSync(cwd, { recursive: true }));
  const programs = { etcdctl: ETCDCTL, etcd: 'echo "$@"', rm: "", sleep: "mkdir slept || kill $PPID" };
  for (const [name, text] of Object.entries(programs)) writeFileSync(join(cwd, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  writeFileSync(join(cwd, "members"), "1, started, etcd0, http://0.etcd.example:2380\n");
  const env = { PATH: `${cwd}:${process.env["PATH"]}`, DOMAIN: "example", MESARCH_INSTANCE_INDEX: "0", MESARCH_VOLUME_STATE: "replaced" };
  t.regex(execFileSync(SCRIPT, { cwd, env, encoding: "utf8" }), /--initial-cluster-state existing$/m);
});
