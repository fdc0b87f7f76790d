/** examples/deploy, in a copy of the checkout whose `mesarch` only records its calls. */
import { spawnSync, type SpawnSyncReturns } from "node:child_process";
import { cpSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test, { type ExecutionContext } from "ava";

const FILES = {
  "node_modules/.bin/node": `#!/bin/sh
    [ "$1" = -- ] || exit 64
    shift 2
    echo "$*" >>calls
    case $2 in apply) cat "$3" ;; list) echo "\${SECRETS:-[]}" ;; esac`,
  "bin/apt-get": "#!/bin/sh\nexit 100\n",
  "examples/mariadb/service.yaml": "@ROLE@ @ARCHIVE@\n",
  "examples/mariadb/package.sh": "${FETCH:-true}\ntouch server\n",
  "examples/web/service.yaml": "- host: web.localhost\nmariadb.services.mesarch\n",
  "examples/web/package.sh": "",
};

interface Checkout {
  readonly root: string;
  deploy(args: readonly string[], env?: NodeJS.ProcessEnv): SpawnSyncReturns<string>;
  calls(): string[];
}

function checkout(t: ExecutionContext): Checkout {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "mesarch deploy-")));
  t.teardown(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode: 0o755 });
  }
  cpSync(join(import.meta.dirname, "../../examples/deploy"), join(root, "examples/deploy"));
  return {
    root,
    deploy: (args, env) =>
      spawnSync("sh", ["-c", 'umask 077; exec examples/deploy "$@"', "sh", ...args], {
        cwd: root,
        env: { PATH: process.env["PATH"], ...env },
        encoding: "utf8",
      }),
    calls: () =>
      readFileSync(join(root, "calls"), "utf8")
        .replace(/apply .*service\.yaml/g, "apply FILE")
        .trim()
        .split("\n"),
  };
}

test("the password is stored on the cluster and as the user that the options select", (t) => {
  const { deploy, calls } = checkout(t);
  t.is(deploy(["mariadb", "--wait", "1m", "--masters", "h1", "-d", "--identity=me.pem"]).status, 0);
  t.deepEqual(calls(), [
    "secret list --masters h1 --identity=me.pem --output json",
    "secret set mariadb/password --masters h1 --identity=me.pem",
    "service apply FILE --wait 1m --masters h1 -d --identity=me.pem",
  ]);
});

test("an existing password is not replaced, and a dry run stores none", (t) => {
  const { deploy, calls } = checkout(t);
  deploy(["mariadb"], { SECRETS: '[{"name": "mariadb/password"}]' });
  deploy(["mariadb", "--dry-run"]);
  t.deepEqual(calls(), ["secret list --output json", "service apply FILE", "service apply FILE --dry-run"]);
});

test("the definition gets the role and the archive's URL or absolute path, and other users can read the archive", (t) => {
  const { root, deploy } = checkout(t);
  const local = deploy(["mariadb"], { ARCHIVE_DIRECTORY: "www" }).stdout;
  const [name] = globSync("*", { cwd: join(root, "www") });
  t.is(local, `services ${root}/www/${name}\n`);
  t.is(statSync(join(root, "www", name!)).mode & 0o777, 0o644);
  t.is(deploy(["mariadb"], { ROLE: "shop/db", ARCHIVE_URL: "https://files.example/a&b|c/" }).stdout, `shop/db https://files.example/a&b|c/${name}\n`);
});

test("a web application gets its domain, and the database's address where names do not resolve", (t) => {
  const { deploy } = checkout(t);
  const cluster = { ARCHIVE_URL: "https://files.example", DOMAIN: "shop.example" };
  t.is(deploy(["web"]).stdout, "- host: web.localhost\n{{address mariadb 0}}\n");
  t.is(deploy(["web"], cluster).stdout, "- host: web.shop.example\nmariadb.services.mesarch\n");
  t.is(deploy(["web"], { ...cluster, SERVICE_NAMES: "no" }).stdout, "- host: web.shop.example\n{{address mariadb 0}}\n");
});

test("packages whose fetch failed are not marked as complete, and nothing is deployed", (t) => {
  const { root, deploy } = checkout(t);
  t.is(deploy(["mariadb"], { FETCH: "no-such-toolchain" }).status, 127);
  t.is(deploy(["mariadb"], { FETCH: "debian server", PATH: `${root}/bin:${process.env["PATH"]}` }).status, 100);
  t.deepEqual([existsSync(join(root, ".tools/examples/mariadb/.complete")), existsSync(join(root, "calls"))], [false, false]);
});
