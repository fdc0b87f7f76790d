/** The projects of the comparison. Together they have every key that mesarch accepts, except those in unobserved-keys.ts. */
import { PROBE_IMAGE, type Project } from "./project.ts";

/** It has the probe, and everything that an image can declare. */
export const FULL_IMAGE = "registry.example/full:1";

const reach = (...addresses: string[]): string => addresses.map((address) => `reach ${address}`).join("\n");

const processes: Project = {
  name: "processes",
  compose: `
version: "3.9"
name: processes
services:
  plain:
    restart: always
    environment: { VERSION: $VERSION }
  image:
    image: ${FULL_IMAGE}
    restart: always
    environment: { VERSION: $VERSION }
  replaced:
    image: ${FULL_IMAGE}
    entrypoint: /probe "two words"
    user: root
    working_dir: /new/directory
    hostname: replaced-host
    domainname: example.test
    init: true
    healthcheck: { disable: true }
    restart: always
  emptied:
    image: ${FULL_IMAGE}
    entrypoint: []
    command: [/probe, "", "$$HOME", "a b"]
    user: "4321"
    group_add: [staff, "77"]
    tty: true
    stdin_open: true
    restart: always
  no-command:
    image: ${FULL_IMAGE}
    command: []
    user: app:staff
    restart: always
  variables:
    command: sh -c 'exec /probe "$$1"' - 'it''s'
    env_file: [first.env, { path: raw.env, format: raw }, { path: missing.env, required: false }]
    environment: { VERSION: $VERSION, EMPTY: "", FROM_FILE: overridden, NOT_SET: null, NUMBER: 1.5, dotted.name: x, HOME: /elsewhere, LINES: "a\\nb" }
    labels: { team: shop }
    label_file: labels.env
    restart: always`,
  files: { "first.env": 'FROM_FILE=1\nQUOTED="a b" # comment\nEXPANDED=${VERSION}\n', "raw.env": 'RAW="$kept"\n', "labels.env": "tier=web\n" },
  write: { plain: "echo written > /m/outside-volumes", image: "echo written > /m/declared/new" },
  crash: { plain: 1, image: 1, replaced: 1 },
  change: "echo ADDED=1 >> first.env",
};

const restarts: Project = {
  name: "restarts",
  compose: `
services:
  unset-0: {}
  unset-1: {}
  never-0: { restart: "no" }
  never-1: { restart: "no" }
  on-failure-0: { restart: on-failure }
  on-failure-1: { restart: "on-failure:3" }
  unless-stopped: { restart: unless-stopped }
  policy: { deploy: { restart_policy: { condition: on-failure, delay: 1s, max_attempts: 3, window: 1m } } }`,
  crash: { "unset-0": 0, "unset-1": 1, "never-0": 0, "never-1": 1, "on-failure-0": 0, "on-failure-1": 1, "unless-stopped": 0, policy: 1 },
};

const privileges: Project = {
  name: "privileges",
  compose: `
x-common: &common { restart: always, environment: { VERSION: $VERSION } }
services:
  hardened:
    <<: *common
    read_only: true
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE]
    security_opt: ["no-new-privileges:true"]
    tmpfs: [/m/scratch, "/m/programs:exec,mode=750,size=2m"]
  unprivileged:
    <<: *common
    user: app
    cap_add: [NET_ADMIN, CAP_SYS_PTRACE]
    cap_drop: [MKNOD]
    security_opt: ["seccomp:unconfined"]
    sysctls: { net.core.somaxconn: 777, kernel.msgmax: 4096 }
    runtime: runc
    isolation: default
  privileged: { <<: *common, privileged: true }
  shared: { <<: *common, pid: host, ipc: host, uts: host, cgroup: host, userns_mode: host, environment: { HAS_HOST_NAME: "yes" } }
  devices:
    <<: *common
    cgroup: private
    devices: ["/dev/zero:/dev/first", { source: /dev/full, target: /dev/second, permissions: r }]
    device_cgroup_rules: ["c 1:11 m"]`,
  ask: {
    hardened: "echo size of the tmpfs: $(stat -f -c %b /m/programs)",
    devices:
      "echo device numbers: $(stat -c %t:%T /dev/first /dev/second); echo device rule: $(grep '^c 1:11' /sys/fs/cgroup/devices/devices.list 2>&1)",
  },
  crash: { unprivileged: 1 },
};

const limits: Project = {
  name: "limits",
  compose: `
services:
  older-keys:
    restart: always
    cpus: 0.5
    cpu_shares: 512
    cpuset: "0"
    mem_limit: \${VERSION}00m
    mem_reservation: 50m
    memswap_limit: 300m
    mem_swappiness: 10
    oom_kill_disable: true
    oom_score_adj: 500
    pids_limit: 200
    shm_size: 16m
    ulimits: { nproc: 3000, nofile: { soft: 500, hard: 1000 }, core: 0 }
  quota: { restart: always, cpu_period: 50000, cpu_quota: 40000 }
  deploy:
    restart: always
    deploy:
      resources:
        limits: { cpus: "1.5", memory: 128m, pids: 100 }
        reservations: { cpus: "0.25", memory: 64m }`,
  crash: { "older-keys": 1 },
};

const volumes: Project = {
  name: "volumes",
  compose: `
x-common: &common { restart: always, environment: { VERSION: $VERSION } }
services:
  own:
    <<: *common
    image: ${FULL_IMAGE}
    volumes:
      - filled:/m/filled
      - empty:/m/empty
      - /m/anonymous
      - { type: volume, source: uncopied, target: /m/uncopied, volume: { nocopy: true } }
      - { type: tmpfs, target: /m/memory, tmpfs: { size: 1m, mode: 0o770 } }
  writer: { <<: *common, image: "${FULL_IMAGE}", volumes: ["shared:/m/filled"] }
  reader:
    <<: *common
    depends_on: [writer]
    volumes: [{ type: volume, source: shared, target: /m/shared, read_only: true }]
  heir: { <<: *common, volumes_from: [writer] }
  host-path: { <<: *common, volumes: ["/var/srv/data:/m/data", "/var/srv/missing:/m/missing:ro"] }
volumes:
  filled: { driver: local, labels: { team: shop } }
  empty: { name: renamed }
  uncopied:
  shared:`,
  prepare: "install -d -m 750 -o 1234 /var/srv/data; echo host > /var/srv/data/file",
  ask: { own: "echo size of the tmpfs: $(stat -f -c %b /m/memory)" },
  write: {
    own: "for name in filled anonymous declared; do echo written > /m/$name/new; done; rm /m/filled/file",
    writer: "echo written > /m/filled/new",
    "host-path": "echo written > /m/data/new",
  },
  crash: { own: 1, writer: 1 },
};

const localFiles: Project = {
  name: "local-files",
  compose: `
x-common: &common { restart: always }
services:
  read-only:
    <<: *common
    volumes:
      - ./conf:/m/filled:ro
      - ./key.pem:/m/key.pem:ro
      - { type: bind, source: ./large, target: /m/large, read_only: true, consistency: cached, bind: { propagation: rprivate, selinux: z } }
  code: { <<: *common, volumes: ["./app:/m", /m/filled] }
  data:
    <<: *common
    volumes:
      - ./data:/m/data
      - ./settings.ini:/m/settings.ini
      - ./empty.db:/m/empty.db
      - { type: bind, source: ./missing, target: /m/missing, bind: { create_host_path: true } }
  configured:
    <<: *common
    configs:
      - { source: from-file, target: /m/from-file }
      - { source: inline, target: /m/inline, uid: "1234", gid: "50", mode: 0o440 }
      - { source: from-variable, target: /m/from-variable }
    secrets: [password, { source: token, target: renamed, uid: "1234", gid: "50", mode: 0o400 }]
configs:
  from-file: { file: ./start.sh }
  inline: { content: "version $VERSION" }
  from-variable: { environment: VERSION }
secrets:
  password: { file: ./password }
  token: { environment: VERSION }`,
  files: {
    "conf/main.conf": "one",
    "conf/removed.conf": "one",
    "conf/private/key": "one",
    "key.pem": "one",
    "large/file": "x".repeat(70_000),
    "app/main.js": "one",
    "app/removed.js": "one",
    "data/seed": "one",
    "settings.ini": "one",
    "empty.db": "",
    "start.sh": "one",
    password: "one",
  },
  prepare: `mkdir conf/empty; ln -s main.conf conf/link; ln -s main.js app/link
    chmod 700 conf/private; chmod 600 conf/private/key key.pem; chmod 640 large/file password; chmod 777 data; chmod 755 start.sh
    chown -R 1234:50 conf/private key.pem large data/seed password`,
  write: { data: "echo written > /m/data/new; echo written > /m/data/seed; echo written > /m/empty.db" },
  crash: { "read-only": 1, code: 1, data: 1, configured: 1 },
  change: `rm conf/removed.conf app/removed.js
    for file in conf/main.conf conf/added.conf key.pem large/file app/main.js app/added.js data/seed settings.ini start.sh password; do echo two > $file; done`,
};

const NAMES = reach("proxy", "app", "db", "my_cache", "api", "store", "named-container", "app-host", "dotted.example.test");
const networks: Project = {
  name: "networks",
  compose: `
x-common: &common { restart: always, environment: { VERSION: $VERSION } }
services:
  proxy: { <<: *common, networks: { front: { aliases: [store] } } }
  app:
    <<: *common
    container_name: named-container
    hostname: app-host
    networks: { front: { aliases: [api, dotted.example.test], priority: 2, gw_priority: 1 }, back: {} }
  db: { <<: *common, networks: { back: { aliases: [store] } } }
  my_cache: { <<: *common, networks: [back] }
  alone: { <<: *common, network_mode: none }
networks:
  front: { driver: bridge, name: shop-front, attachable: true, labels: { team: shop } }
  back: { internal: true }`,
  ask: { proxy: NAMES, my_cache: NAMES, app: reach("proxy", "db", "networks-db-1", "db.networks_back") },
  crash: { app: 1, db: 1 },
};

const addresses: Project = {
  name: "addresses",
  compose: `
services:
  server:
    restart: always
    expose: [8000]
    ports: ["7001:8000", "127.0.0.1:7002:8000", { name: web, target: 8000, published: "7003", host_ip: 0.0.0.0, protocol: tcp, app_protocol: http, mode: ingress }]
    environment: { VERSION: $VERSION, AT_START: "wget -q -T 2 -O - http://server:8000/" }
    mac_address: 02:42:ac:11:00:07
  client:
    restart: always
    depends_on: [server]
    extra_hosts: ["fixed=192.0.2.7", "gateway:host-gateway"]
    environment: { AT_START: "wget -q -T 2 -O - http://server:8000/" }
    networks: { default: { mac_address: "02:42:ac:11:00:08" } }
  resolver: { restart: always, dns: [192.0.2.53], dns_search: [example.test], dns_opt: ["timeout:1", "attempts:1"] }
  on-host: { restart: always, network_mode: host, environment: { PROBE_PORT: 7004 } }
  copies: { restart: always, scale: 2 }`,
  ask: {
    server: "echo mac address: $(cat /sys/class/net/eth0/address)",
    client: `${reach("server", "copies", "gateway:7004", "gateway:7001")}
      echo extra host: $(awk '$2 == "fixed" { print $1 }' /etc/hosts)
      echo mac address: $(cat /sys/class/net/eth0/address)`,
    resolver: `${reach("server")}
      echo search domain: $(grep ^search /etc/resolv.conf | grep -o example.test)
      echo resolver options: $(grep ^options /etc/resolv.conf | grep -oE 'timeout:1|attempts:1')`,
    "on-host": reach("127.0.0.1:7001", "127.0.0.1:7002"),
  },
  fromHost: ["$HOST:7001", "$HOST:7002", "127.0.0.1:7002", "$HOST:7003", "$HOST:7004"],
  crash: { server: 1 },
};

const lifecycle: Project = {
  name: "lifecycle",
  compose: `
services:
  db:
    restart: always
    volumes: ["db:/m/db"]
    environment:
      VERSION: $VERSION
      AT_START: sleep 2; echo ready > $$BOX_OF_DB/www/state
      BOX_OF_DB: /dev/shm/probe-db
      AT_STOP: sleep 2; echo $$SIGNAL >> /m/db/stops
    stop_signal: SIGUSR2
    stop_grace_period: 1m
    healthcheck: { test: "test -e $$BOX_OF_DB/www/state && id -u > /m/db/checked-by", interval: 2s, timeout: 20s, retries: 100, start_period: 1m }
  migrate:
    command: sh -c 'wget -q -O - http://db:8000/state >> /m/log/runs'
    environment: { VERSION: $VERSION }
    volumes: ["log:/m/log"]
    depends_on: { db: { condition: service_healthy } }
  app:
    restart: always
    volumes: ["log:/m/log"]
    environment: { VERSION: $VERSION, AT_START: cat /m/log/runs }
    depends_on:
      migrate: { condition: service_completed_successfully }
      db: { condition: service_started, restart: true }
      debug: { condition: service_started, required: false }
  image-signal:
    image: ${FULL_IMAGE}
    restart: always
    environment: { VERSION: $VERSION, AT_STOP: "echo $$SIGNAL >> /m/declared/stops" }
    stop_grace_period: 1m
  workers:
    restart: always
    profiles: [workers]
    environment: { VERSION: $VERSION }
    deploy: { mode: replicated, replicas: 2 }
  debug: { profiles: [debug] }
volumes: { db: {}, log: {} }`,
  profile: "workers",
  crash: { app: 1 },
};

const builds: Project = {
  name: "builds",
  compose: `
include: [{ path: included/compose.yaml, project_directory: included, env_file: included/values.env }]
services:
  built:
    restart: always
    build:
      context: app
      dockerfile: Other.Dockerfile
      target: wanted
      args: { GREETING: hello, VERSION: null }
      labels: { team: shop }
      network: host
      no_cache: true
      pull: true
      tags: ["shop/built:extra"]
  named:
    restart: always
    image: shop/named:1
    pull_policy: build
    build: app
  extended: { extends: { file: base.yaml, service: base }, environment: { OWN: $VERSION } }`,
  files: {
    "app/Other.Dockerfile": `FROM ${PROBE_IMAGE} AS wanted
ARG GREETING VERSION
RUN echo $GREETING $VERSION > /m/arguments
COPY --chown=1234:50 page /m/page
FROM wanted
RUN touch /m/unwanted`,
    "app/Dockerfile": `FROM ${PROBE_IMAGE}\nCOPY page /m/page\nUSER app`,
    "app/page": "one",
    "base.yaml": `services: { base: { image: "${PROBE_IMAGE}", restart: always, environment: { INHERITED: "yes" } } }`,
    "included/compose.yaml": `services: { included: { image: "${PROBE_IMAGE}", restart: always, environment: { PROBE: included, VALUE: $VALUE } } }`,
    "included/values.env": "VALUE=included",
  },
  crash: { built: 1 },
  change: "echo two > app/page",
};

export const PROJECTS: readonly Project[] = [processes, restarts, privileges, limits, volumes, localFiles, networks, addresses, lifecycle, builds];
