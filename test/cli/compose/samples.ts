/** Projects with the expected definition of their service `web`. `scripts/interop docker-compose` compares them with Docker Compose. */
export const ENVIRONMENT = { SET: "shell", EMPTY: "", DOLLAR: "a$SET" };

const INTERPOLATIONS = {
  "$SET.${SET}x": "shell.shellx",
  "$$SET $${SET} $$$SET": "$SET ${SET} $shell",
  "$ 5$ $1 $(date)": "$ 5$ $1 $(date)",
  "${EMPTY:-a}|${EMPTY-b}|${UNSET-c}|$UNSET": "a||c|",
  "${EMPTY:+a}|${EMPTY+b}|${UNSET+c}|${SET:+d}": "|b||d",
  "${EMPTY?no}${SET:?no}": "shell",
  "${UNSET:-${ALSO:-$SET}-x}}": "shell-x}",
  '${UNSET:-{"a":1}}': '{"a":1}',
  "${UNSET:-http://a:1/?b+c}": "http://a:1/?b+c",
  $DOLLAR: "a$SET",
  $COMPOSE_PROJECT_NAME: "shop",
};
const numbered = (values: string[]) => Object.fromEntries(values.map((value, index) => [`V${index}`, value]));

export const SAMPLES = {
  "interpolation in all its forms": {
    files: { "compose.yaml": JSON.stringify({ services: { web: { image: "a", environment: numbered(Object.keys(INTERPOLATIONS)) } } }) },
    web: { env: numbered(Object.values(INTERPOLATIONS)) },
  },
  "quotes, comments and references in env files": {
    files: {
      "compose.yaml": "services: { web: { image: a, env_file: [a.env, { path: raw.env, format: raw }, { path: none, required: false }] } }",
      "a.env": String.raw`# comment
export A = one two # comment
B=x#y=z
C='$SET \n it\'s' # comment
D="$SET \$SET \n \"q\" \\ \d"
E="two
lines"
F: $A!
G=
H= # only a comment
SET
UNSET
`,
      "raw.env": 'R="$SET" # kept\r\n',
    },
    web: {
      env: {
        ...{ A: "one two", B: "x#y=z", C: "$SET \\n it's", D: 'shell $SET \n "q" \\ \\d', E: "two\nlines", F: "one two!" },
        ...{ G: "", H: "# only a comment", SET: "shell", R: '"$SET" # kept' },
      },
    },
  },
  "the precedence of the shell, .env, environment and env_file": {
    files: {
      "compose.yaml": "services: { web: { image: a, env_file: [a.env, b.env], environment: [SET, DOT, UNSET, A=own, EMPTY=] } }",
      ".env": "SET=dot\nDOT=$SET\nUNUSED=1",
      "a.env": "A=a\nB=a\nUNSET=a\nC=$A\nUNUSED=2\nD=$UNUSED",
      "b.env": "B=b$B",
    },
    web: { env: { SET: "shell", DOT: "shell", A: "own", B: "ba", C: "own", D: "1", UNUSED: "2", EMPTY: "" } },
  },
  "a command as one string": {
    files: { "compose.yaml": `services:\n  web:\n    image: a\n    entrypoint: sh -c\n    command: >\n      "a && \\"b\\"" '' c\\ d e'\\f'g #h` },
    web: { args: ["-c", 'a && "b"', "", "c d", "e\\fg", "#h"] },
  },
  "anchors and a file that overrides another": {
    files: {
      "compose.yaml": `
x-base: &base { image: a, command: [one], environment: [A=1, B=1, C=1], labels: { old: x }, cap_add: [NET_ADMIN], user: me }
services:
  web:
    <<: *base
    ports: ["81:80"]
    expose: [70]
    tmpfs: /a
    extra_hosts: { one: 10.0.0.1 }
    volumes: [first:/data]
    depends_on: [db]
    healthcheck: { test: [CMD, old], interval: 1m30s }
  db: *base
  debug: *base
volumes: { first:, second: }`,
      "compose.prod.yaml": `
services:
  debug: !reset null
  web:
    command: two
    environment: { B: 2, C: null }
    user: !reset null
    labels: !override [new=y]
    cap_add: [NET_ADMIN, SYS_TIME]
    ports: ["81:80", "82:90"]
    expose: !reset []
    tmpfs: [/b]
    extra_hosts: ["two:10.0.0.2"]
    volumes: [{ type: volume, source: second, target: /data }]
    depends_on: { db: { condition: service_completed_successfully } }
    healthcheck: { test: [CMD, new] }`,
    },
    web: {
      args: ["two"],
      env: { A: "1", B: "2" },
      labels: { new: "y" },
      dependencies: ["/shop/db"],
      routes: [
        { publicPort: 81, port: 80 },
        { publicPort: 82, port: 90 },
      ],
    },
  },
  "extends and include, with paths relative to their own files": {
    files: {
      "compose.yaml": `
include: [db/db.yaml]
services:
  web: { extends: base, environment: [C=web], depends_on: [db] }
  base: { extends: { file: lib/common.yaml, service: app }, environment: { B: base } }`,
      "lib/common.yaml": "services: { app: { image: a, env_file: app.env, environment: [B=app, C=app] } }",
      "lib/app.env": "A=file",
      "db/db.yaml": 'services: { db: { image: "db:${TAG:?}" } }',
      "db/.env": "TAG=1",
    },
    web: { env: { A: "file", B: "base", C: "web" }, dependencies: ["/shop/db"] },
  },
};
