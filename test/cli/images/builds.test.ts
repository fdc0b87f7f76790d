/** The order, names and options of builds, with a script in place of the builder. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { planBuilds } from "../../../src/cli/images/build-plan.ts";
import { Builds } from "../../../src/cli/images/builds.ts";
import { imagesInDockerfile } from "../../../src/cli/images/dockerfile.ts";
import { provideImages } from "../../../src/cli/images/provide.ts";

const built = (name, dockerfile, more = {}) => ({ kind: "build", names: [name], build: { context: `/${name}`, options: [], dockerfile, ...more } });
const BUILDX = '"build --help") echo --load --build-context;; "context show") echo desktop;;';

/** `cases` are matched against the program's first two arguments. */
function setUp(t, program, cases = "") {
  const root = mkdtempSync(join(tmpdir(), "mesarch-builds-"));
  t.teardown(() => rmSync(root, { recursive: true }));
  const script = `#!/bin/sh\necho "$* [$BUILDX_BUILDER $BUILDAH_FORMAT]" >> ${root}/log\ncase "$1 $2" in ${cases} esac`;
  writeFileSync(join(root, program), script, { mode: 0o755 });
  const io = { env: { PATH: root, HOME: root, TMPDIR: root, BUILDX_BUILDER: "container" }, stderr: { write: () => {} } };
  const options = { io, signal: new AbortController().signal, builder: program };
  /** Temporary tags are numbered in the order of their first use. */
  const commands = (pattern) => {
    const log = readFileSync(join(root, "log"), "utf8").replaceAll(/ --(?:platform|file|format)=\S+/g, "");
    const tags = [...new Set(log.match(/localhost\/mesarch\/build:\S+/g))];
    const lines = log.replaceAll(/localhost\/mesarch\/build:\S+/g, (tag) => `T${tags.indexOf(tag)}`).split("\n");
    return lines.filter((line) => pattern.test(line));
  };
  const build = async (used, all = used) => {
    await using builds = new Builds(await planBuilds(used, all), "amd64", options);
    for (const image of used) await builds.build(image, root, () => {});
  };
  const provide = (image) => {
    const api = { call: async () => ({ body: { architecture: "amd64" } }) };
    return provideImages({ id: "web", container: { docker: { image: "web" } } }, new Map([["web", image]]), { ...options, api, deployed: [] });
  };
  return { root, commands, build, provide };
}

test("the images of a Dockerfile are found through arguments and continued lines, and its stages are not images", (t) => {
  const text = `
ARG BASE=unused TAG="1"
from --platform=$BUILDPLATFORM \\
  # a comment
  \${BASE}:\${TAG} AS Build
FROM tools AS tools
FROM \${UNSET:-runtime}
COPY --from=build /a /a
COPY --chown=1 --from=assets /b /b
RUN --mount=type=bind,from=cache,target=/c true`;
  const found = imagesInDockerfile(text, new Map([["BASE", "common"]])).map(({ name, isReplaceable }) => `${name} ${isReplaceable}`);
  t.deepEqual(found, ["common:1 true", "tools false", "runtime true", "assets true", "cache true"]);
  t.like(imagesInDockerfile("# syntax=docker/dockerfile:1.2\nFROM common", new Map()), [{ isReplaceable: false }]);
});

test("each image is built once, after its bases, and uses their temporary tags in the engine's own builder", async (t) => {
  const { commands, build } = setUp(t, "docker", BUILDX);
  const web = built("web", "FROM lib:latest\nCOPY --from=tools / /", { options: ["--pull"], serviceContexts: { tools: "hidden" } });
  const [lib, hidden] = [built("lib", "FROM pulled", { options: ["--pull"] }), built("hidden", "FROM scratch")];
  await build([web, lib], [web, lib, hidden, built("pulled", "FROM scratch")]);
  t.deepEqual(commands(/^(?:build --tag|rmi)/), [
    "build --tag=T0 --tag=hidden --load /hidden [container docker]",
    "build --tag=T1 --tag=lib --load --pull /lib [container docker]",
    "build --tag=T2 --tag=web --load --build-context=lib:latest=docker-image://T1 --build-context=tools=docker-image://T0 /web [desktop docker]",
    "rmi T2 T1 T0 [container ]",
  ]);
});

test("buildah gets a base under the text of FROM too, because it does not replace variables first", async (t) => {
  const { commands, build } = setUp(t, "buildah", '"build --help") echo --build-context;;');
  await build([built("web", "ARG BASE\nFROM $BASE", { options: ["--build-arg=BASE=lib"] }), built("lib", "FROM scratch")]);
  t.regex(commands(/--tag=web/)[0], / --build-context=lib=docker-image:..T0 --build-context=\$BASE=docker-image:..T0 /);
});

test("the values of arguments and secrets reach the builder in its environment, but a project cannot change the builder's settings", async (t) => {
  const report = '"build --platform=linux/amd64") echo "env $NPM_TOKEN $BUILDKIT_SECRET_3 [$DOCKER_HOST$BASH_ENV]" >> $HOME/log;;';
  const { commands, build } = setUp(t, "docker", report);
  const args = ["NPM_TOKEN=a=b", "DOCKER_HOST=other", "BUILDX_BUILDER=container"].map((each) => `--build-arg=${each}`);
  await build([built("web", "FROM scratch", { options: [...args, "--secret=id=key,env=BASH_ENV"], environment: { BASH_ENV: "value" } })]);
  t.deepEqual(commands(/--tag=web|^env/), [
    "build --tag=T0 --tag=web --build-arg=NPM_TOKEN --build-arg=DOCKER_HOST=other --build-arg=BUILDX_BUILDER " +
      "--secret=id=key,env=BUILDKIT_SECRET_3 /web [container docker]",
    "env a=b value []",
  ]);
});

test("a builder without additional contexts finds a base by its name", async (t) => {
  const { commands, build } = setUp(t, "docker");
  await build([built("web", "FROM lib"), built("lib", "FROM scratch")]);
  t.deepEqual(commands(/--tag/), ["build --tag=T0 --tag=lib /lib [container docker]", "build --tag=T1 --tag=web /web [container docker]"]);
});

test("a build does not take the name of its own base, and only a cycle of additional contexts is refused", async (t) => {
  const [own, a, b] = [built("nginx", "FROM docker.io/library/nginx:latest"), built("a", "FROM b"), built("b", "FROM a")];
  const plan = await planBuilds([own, a, b], []);
  t.deepEqual([plan.get(own), plan.get(a).bases.length, plan.get(b).bases.length], [{ names: [], bases: [] }, 1, 0]);
  const cycle = [built("a", "", { serviceContexts: { x: "b" } }), built("b", "", { serviceContexts: { x: "a" } })];
  await t.throwsAsync(planBuilds(cycle, cycle), { message: "the builds form the cycle a -> b -> a" });
});

test("a build that exits with 0 and leaves no image fails, because each apply exports a tag of its own", async (t) => {
  const { commands, provide } = setUp(t, "podman", "save*) exit 125;;");
  for (const _ of [1, 2]) await t.throwsAsync(provide(built("web", "FROM scratch")), { message: /the build of \/web left no image/ });
  const calls = commands(/^(?:save|rmi)/).map((line) => line.replace(/--output \S+ | \[.*/g, ""));
  t.deepEqual(calls, ["save T0", "rmi T0", "save T1", "rmi T1"]);
});

test("Docker's snap exports to its directory in the home directory", async (t) => {
  const { root, commands, provide } = setUp(t, "docker", 'info*) echo " Docker Root Dir: /var/snap/docker/common/lib";; save*) exit 1;;');
  mkdirSync(join(root, "snap/docker/common"), { recursive: true });
  await t.throwsAsync(provide(built("web", "FROM scratch")));
  t.true(commands(/^save/)[0].startsWith(`save --output ${root}/snap/docker/common/mesarch-`));
});
