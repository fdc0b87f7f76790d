/** The image and examples/compose.yaml, without Docker. MESARCH_TEST_IMAGE names an archive to use instead of building one. */
import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { eventually } from "../support/time/eventually.ts";
import { ComposeProject, RUNC } from "./compose-project.ts";
import { missingUnless, Root } from "../support/prerequisites.ts";
import { missingProgram } from "../support/hosts/host-programs.ts";

const root = join(import.meta.dirname, "../..");
const run = promisify(execFile);
const WAIT_MS = 300_000;
const Tools = {
  missing: Root.missing ?? missingUnless(existsSync(RUNC), "runc in .tools") ?? missingProgram("mmdebstrap", "umoci", "ip"),
};

test.skipIf(Tools.missing)("the compose file starts a secured cluster that survives its leader (needs root, mmdebstrap, umoci and ip)", async (t) => {
  t.timeout(1_800_000);
  const directory = mkdtempSync(join(tmpdir(), "mesarch-compose-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const build = async (): Promise<string> => {
    const { stdout } = await run(process.execPath, [join(root, "scripts/package/main.ts"), "--no-build", `--output=${directory}`, "image"]);
    return stdout.trim().split("\n").at(-1);
  };
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const unpack = `mkdir layout; tar -C layout -xf "$0"; umoci unpack --image layout:${version} bundle`;
  await run("sh", ["-ec", unpack, process.env["MESARCH_TEST_IMAGE"] ?? (await build())], { cwd: directory });

  const project = new ComposeProject(join(root, "examples/compose.yaml"), directory);
  t.teardown(() => project.down());
  await project.up();
  const admin = (line: string): Promise<string> => project.run("admin", ["--timeout=2m", ...line.split(" ")]);
  const statusWith = (masters: number): Promise<string> =>
    eventually(
      `${masters} masters and the agent`,
      async () => {
        // The warning of a missing master makes the exit code 5.
        const status = await admin("status").catch((error) =>
          masters < 3 && /exited with 5:/.test(error.message) ? error.message : Promise.reject(error),
        );
        return new RegExp(`^Masters +${masters}\nAgents .*1 confirmed`, "m").test(status) && status;
      },
      WAIT_MS,
    );
  const status = await statusWith(3);
  t.regex(status, new RegExp(`^Version +${version}\\+[0-9a-f]{8}`, "m"));
  t.regex(await admin("run -- echo hello"), /^hello$/m);
  const anonymous = "curl -sk -o /dev/null -w 'status %{http_code}' https://master1:5050/state";
  t.regex(await project.run("admin", ["run", "--", "sh", "-c", anonymous]), /status 401/);
  // curl's status 7 means that it could not connect to the address of etcd1.
  t.regex(await project.run("admin", ["run", "--", "sh", "-c", "curl -s http://10.99.1.1:2379/version; echo curl $?"]), /^curl 7$/m);

  const [, leader] = /^Leader +(\w+)/m.exec(await admin("status"));
  await project.stop(leader, "KILL");
  t.regex(await admin("run -- echo again"), /^again$/m);
  await project.start(leader);
  await statusWith(3);
  t.is(await project.stop(leader, "TERM"), 0);

  // `docker compose up` repeats the one-time services.
  await project.run("key");
  await project.run("login");
  await statusWith(2);
});
