import { resolve } from "node:path";
import test from "ava";
import { translate } from "./project.ts";

const imagesOf = ({ apps }) => Object.values(apps).map((app) => app.container.docker.image);

test("a build becomes the arguments of a builder, and services with the same build share its image", (t) => {
  const result = translate(
    `
services:
  web: { build: &build { context: ./app, dockerfile: prod.Dockerfile, target: run, args: [A=1, FROM_ENV, UNSET], secrets: [npm] } }
  worker: { build: *build }
  proxy: { build: proxy, platform: linux/arm64 }
secrets: { npm: { environment: NPM_TOKEN } }`,
    { environment: { FROM_ENV: "a b", NPM_TOKEN: "private" } },
  );
  t.deepEqual(imagesOf(result), ["uploads.mesarch/web", "uploads.mesarch/web", "uploads.mesarch/proxy"]);
  t.like(result.localImages.get("uploads.mesarch/web").build, {
    context: resolve("app"),
    environment: { NPM_TOKEN: "private" },
    options: [
      `--file=${resolve("app/prod.Dockerfile")}`,
      "--target=run",
      "--build-arg=A=1",
      "--build-arg=FROM_ENV=a b",
      "--secret=id=npm,env=NPM_TOKEN",
    ],
  });
  t.like(result.localImages.get("uploads.mesarch/proxy").build, { context: resolve("proxy"), platform: "linux/arm64" });
  t.deepEqual(result.warnings, []);
});

test("a later file adds to a build in the short form", (t) => {
  const { localImages } = translate({
    "compose.yaml": "services: { web: { build: ./app } }",
    "compose.prod.yaml": "services: { web: { build: { target: prod } } }",
  });
  t.like(localImages.get("uploads.mesarch/web").build, { context: resolve("app"), options: ["--target=prod"] });
});

test("the pull policy refresh always pulls, and pull_refresh_after gets a warning", (t) => {
  const { apps, warnings } = translate("services: { web: { image: a, pull_policy: refresh, pull_refresh_after: 12h } }");
  t.true(apps.web.container.docker.forcePullImage);
  t.regex(warnings.join(), /pull_refresh_after: has no effect.*pull_policy: always/);
});

test("a build beside an image is optional unless the pull policy asks for it, and its problems then refuse nothing", (t) => {
  const project = (more) => `services: { web: { image: "shop:1", ${more} } }`;
  t.like(translate(project("build: .")).localImages.get("shop:1"), { kind: "build", isOptional: true });
  t.like(translate(project("build: ., pull_policy: build")).localImages.get("shop:1"), { kind: "build", isOptional: false });
  t.deepEqual(translate(project("pull_policy: never")).localImages.get("shop:1"), { kind: "stored", name: "shop:1" });
  const unusable = translate(project("build: { privileged: true }"));
  t.is(unusable.localImages.size, 0);
  t.regex(unusable.warnings.join(), /build: has no effect.*privileged/);
  t.throws(() => translate("services: { web: { build: { privileged: true } } }"), { message: /privileged: is not supported/ });
});

test("an archive with a relative path is local, and one with an absolute path is on the agents", (t) => {
  const result = translate(
    `services: { a: { image: ./a.tar }, b: { image: "file:out/b.tgz#web:1" }, c: { image: "file:/c.tar" }, d: { image: "file:5" } }`,
  );
  t.deepEqual(imagesOf(result), ["uploads.mesarch/a", "uploads.mesarch/b", "file:/c.tar", "file:5"]);
  t.deepEqual(
    [...result.localImages.values()],
    [
      { kind: "archive", path: resolve("a.tar"), tag: undefined },
      { kind: "archive", path: resolve("out/b.tgz"), tag: "web:1" },
    ],
  );
});

test("a build does not replace the archive beside it", (t) => {
  const { localImages, warnings } = translate("services: { web: { image: ./web.tar, build: . } }");
  t.like(localImages.get("uploads.mesarch/web"), { kind: "archive" });
  t.regex(warnings.join(), /build: has no effect/);
});

test("a built image has its Compose names, and a service that names it uses the build", (t) => {
  const { localImages, warnings } = translate(`
services:
  early: { image: "shop-web:latest", pull_policy: never }
  web: { build: &build { context: ., tags: ["example.test/web:2", ":"] } }
  My_Worker: { build: *build }
  lib: { image: common, build: lib }
  user: { image: docker.io/library/common }
  other: { image: "common:2" }`);
  const [web, lib] = [localImages.get("uploads.mesarch/web"), localImages.get("common")];
  t.deepEqual([web.names, lib.names], [["shop-web", "example.test/web:2", "shop-my_worker"], ["common"]]);
  t.is(localImages.get("shop-web:latest"), web);
  t.is(localImages.get("docker.io/library/common"), lib);
  t.false(localImages.has("common:2"));
  t.regex(warnings.join(), /tags.*has no effect/);
});

test("an additional context names another service's image, which is built even without its profile", (t) => {
  const project = (name) => `
services:
  web: { build: { context: ., additional_contexts: ["base=service:${name}"] } }
  lib: { build: lib, profiles: [tools] }`;
  const [web, lib] = translate(project("lib")).localImages.values();
  t.like(web.build, { serviceContexts: { base: "shop-lib" }, options: [] });
  t.deepEqual(lib.names, ["shop-lib"]);
  t.throws(() => translate(project("lip")), { message: /there is no service lip/ });
});

test("two different builds of one image get a warning", (t) => {
  const project = (context) => `services: { a: { image: app, build: . }, b: { image: app, build: ${context} } }`;
  t.deepEqual(translate(project(".")).warnings, []);
  t.regex(translate(project("b")).warnings.join(), /replaces another service's build of app/);
});
