/** Where podman is not like Docker, Docker's documentation decides. Nothing here describes mesarch. */

const RUN = "docker/cli, docs/reference/run.md";
const SERVICES = "docker/docs, content/reference/compose-file/services.md";
const DEFAULT_SPEC = "moby/moby, oci/defaults.go";

const CAPABILITIES = "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE NET_RAW SETFCAP SETGID SETPCAP SETUID SYS_CHROOT";

/** Lines of containers.conf that give podman Docker's defaults. */
export const DOCKER_DEFAULTS = [
  { setting: `default_capabilities = ${JSON.stringify(CAPABILITIES.split(" "))}`, source: RUN },
  {
    setting: 'default_sysctls = ["net.ipv4.ping_group_range=0 2147483647", "net.ipv4.ip_unprivileged_port_start=0"]',
    source: "moby/moby, daemon/oci_linux.go",
  },
  { setting: "pids_limit = 0", source: `${SERVICES}: only pids_limit sets a limit` },
];

export interface Correction {
  /** Matches `PROJECT/SERVICE FACT`. */
  readonly fact: RegExp;
  /** The value under Docker, or a function of podman's value. Undefined if Docker's container lacks the fact. */
  readonly docker: string | undefined | ((podman: string | undefined) => string | undefined);
  readonly source: string;
}

export const CORRECTIONS: readonly Correction[] = [
  { fact: / variable container$/, docker: undefined, source: `${RUN}: Docker sets only HOME, HOSTNAME, PATH and TERM` },
  { fact: /^(?!processes\/emptied ).* variable TERM$/, docker: undefined, source: `${RUN}: TERM is set only with a terminal` },
  { fact: /^processes\/emptied variable HOME$/, docker: "/", source: `${RUN}: HOME follows the user, for which Docker adds no account` },
  { fact: /^processes\/emptied arguments$/, docker: "[/probe][][$HOME][a b]", source: `${SERVICES}: an empty entrypoint overrides the image's` },
  { fact: /^processes\/replaced domain name$/, docker: "example.test", source: `${SERVICES}: domainname` },
  { fact: /^processes\/replaced full host name$/, docker: "replaced-host.example.test", source: `${SERVICES}: domainname` },
  {
    fact: / size of \/dev\/shm$/,
    docker: (podman) => (podman === "16000 blocks" ? "16384 blocks" : podman),
    source: `${RUN}: the default is 64m`,
  },
  { fact: / mount \/dev$/, docker: "rw", source: DEFAULT_SPEC },
  { fact: / mount \/(run\/\.containerenv|run\/podman-init)$/, docker: undefined, source: DEFAULT_SPEC },
  { fact: /^privileges\/hardened mount \/(run|tmp|var\/tmp)$/, docker: undefined, source: `${SERVICES}: read_only adds no tmpfs` },
  {
    fact: /^volumes\/own file \/m\/memory$/,
    docker: "drwxrwx--- 0:0 rw noexec",
    source: "moby/moby, daemon/oci_linux.go: a tmpfs is noexec by default",
  },
  { fact: /^privileges\/hardened file \/m\/scratch$/, docker: "drwxrwxrwt 0:0 rw noexec", source: "moby/moby, daemon/oci_linux.go" },
  { fact: /^privileges\/devices cgroup is the root$/, docker: "yes", source: `${SERVICES}: cgroup` },
  { fact: /^privileges\/devices namespaces of the host$/, docker: "user", source: `${SERVICES}: cgroup` },
  { fact: /^privileges\/devices device rule$/, docker: (podman) => podman || "c 1:11 m", source: `${SERVICES}: device_cgroup_rules` },
  {
    fact: /^privileges\/unprivileged status Cap(Amb|Eff|Inh|Prm)$/,
    docker: "0000000000000000",
    source: "moby/moby, oci/oci.go: a user other than root gets no effective capabilities",
  },
  { fact: /^volumes\/own file \/m\/uncopied\/file$/, docker: undefined, source: `${SERVICES}: nocopy` },
  { fact: /^volumes\/own file \/m\/uncopied$/, docker: "drwxr-xr-x 0:0 rw", source: `${SERVICES}: nocopy` },
  {
    fact: /^local-files\/configured file \/(m\/inline|run\/secrets\/renamed)$/,
    docker: (podman) => podman?.replace("0:0 rw", "1234:50 ro"),
    source: `${SERVICES}: configs and secrets have their uid and gid, and are not writable`,
  },
  {
    fact: /^local-files\/configured file \/m\/from-variable$/,
    docker: (podman) => podman?.replace(" rw", " ro"),
    source: `${SERVICES}: configs are not writable`,
  },
];
