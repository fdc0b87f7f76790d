import test from "ava";
import { definitionWithoutSecrets, placeholderField } from "../../../../src/core/model/redaction/definitions.ts";
import { changeForOutput, definitionsForOutput, messagesForOutput } from "../../../../src/core/model/redaction/output.ts";

test("a change keeps its field and hides its values, at whichever depth the definitions differ", (t) => {
  for (const [field, value, shown = "(hidden)"] of [
    ["env.A", "SECRET"],
    ["env.app.secret", "SECRET"],
    ["env.list[0]", "SECRET"],
    ["labels.traefik.http.users", "SECRET"],
    ["portDefinitions[1].labels.a", "SECRET"],
    ["args[0]", "SECRET"],
    ["args", ["a", "SECRET"], ["(hidden)", "(hidden)"]],
    ["cmd", "serve SECRET", "serve (hidden)"],
    ["releaseStep", { cmd: "migrate SECRET" }, { cmd: "migrate (hidden)" }],
    ["healthChecks[0].path", "/health?SECRET", "/health?…"],
    ["healthChecks[0].command.value", "cli -a SECRET", "cli (hidden)"],
    ["healthChecks[0].command.arguments[2]", "SECRET"],
    ["primaryCheck", { path: "/a?SECRET" }, { path: "/a?…" }],
    ["fetch[0].uri", "https://ann:SECRET@host/a", "https://(hidden)@host/a"],
    ["files[0].base64", "SECRET"],
    ["templates[3].text", "SECRET"],
    ["container.docker.parameters[0].value", "SECRET"],
    ["container.docker.parameters", [{ key: "log-opt", value: "SECRET" }], [{ key: "log-opt", value: "(hidden)" }]],
  ]) {
    t.deepEqual(changeForOutput({ field, from: undefined, to: value }), { field, from: undefined, to: shown });
  }
});

test("a change of a field without secrets shows its values", (t) => {
  for (const [field, value] of [
    ["mem", 0],
    ["container.docker.image", "web:2"],
    ["container.docker.parameters", [{ key: "ulimit", value: "nofile=1" }]],
    ["env.A", { secret: "db" }],
    ["secrets.cmd.source", "a b"],
    ["files[0].path", "/etc/a?b"],
    ["templates[0].env", "NAME"],
    ["healthChecks[0].portIndex", 1],
  ]) {
    t.deepEqual(changeForOutput({ field, from: value, to: value }), { field, from: value, to: value });
  }
});

test("the older and shorter forms of a file are redacted too", (t) => {
  const file = { apps: [{ uris: ["http://a/?SECRET"], fetch: ["http://a/?SECRET"], env: { A: 7 }, healthChecks: [{ command: "a SECRET" }] }] };
  t.deepEqual(definitionsForOutput(file), {
    apps: [{ uris: ["http://a/?…"], fetch: ["http://a/?…"], env: { A: "(hidden)" }, healthChecks: [{ command: "a (hidden)" }] }],
  });
});

test("a viewer keeps a command's program and the labels, also those that are named like secret fields", (t) => {
  const app = { cmd: "a b", labels: { uri: "http://a/?b" }, secrets: { env: { source: "a" } } };
  t.deepEqual(definitionWithoutSecrets(app), { ...app, cmd: "a (hidden)" });
  t.is(placeholderField(definitionWithoutSecrets({ ...app, cmd: "a", healthChecks: [{ path: "/?a" }] })), "healthChecks[0].path");
});

test("the messages of an earlier release lose the query of a check, and its definitions stay whole", (t) => {
  const app = { env: { message: "http://a/?b" } };
  const view = (text: string) => [{ app, health: { reason: text }, instances: [{ checks: [{ result: text }] }], problems: [{ cause: text }] }];
  t.deepEqual(messagesForOutput(view("GET /health?SECRET: 500")), view("GET /health?…: 500"));
});
