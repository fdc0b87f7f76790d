/** The image that an agent assembles from its host's restic, in a real containerd. */
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import anyTest from "ava";
import { HostResticSource } from "../../../src/agent/images/host-restic.ts";
import { RESTIC_HELPERS } from "../../../src/core/model/images/restic.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { ImageWorld, missingPrerequisite, randomRunId } from "./image-world.ts";

const { signal } = new AbortController();

anyTest.skipIf(missingPrerequisite ?? missingProgram("restic"))(
  "a restricted run gets restic and its helpers without an image registry",
  async (t) => {
    let pulls = 0;
    await using w = await ImageWorld.make({ registry: "/no-archives", onPulled: () => void (pulls += 1) });
    const request = { prefersHostRestic: true, user: { uid: 4_711, gid: 4_711, groups: [] }, pin: { isFromTag: false, peers: [] } };
    const root = await w.rootFor(randomRunId(), "restic/restic:0.18.1", request);
    const script = `for name in ${RESTIC_HELPERS.join(" ")}; do command -v $name; done; restic version | awk '{ print $1 }'
    grep -m1 BEGIN /etc/ssl/certs/ca-certificates.crt`;
    const expected = [...RESTIC_HELPERS.map((name) => `/bin/${name}`), "restic", "-----BEGIN CERTIFICATE-----", ""];
    t.deepEqual((await w.runIn(root, "/bin/sh", "-c", `${root.config.environment}; ${script}`)).split("\n"), expected);
    await w.rootFor(randomRunId(), "restic/restic:0.18.1", request);
    t.is(pulls, 1);
  },
);

anyTest("a script named restic is not put into an image, because it may have a password", async (t) => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "host-restic-"));
  writeFileSync(join(directory.path, "restic"), "#!/bin/sh\necho restic 0.18.1", { mode: 0o755 });
  t.is(await HostResticSource.find(directory.path, signal), undefined);
});
