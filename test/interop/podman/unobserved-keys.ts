/** The keys that mesarch accepts and no project of the comparison has, by the reason. A key stands for the keys below it too. */
export const UNOBSERVED_KEYS: Readonly<Record<string, readonly string[]>> = {
  "podman refuses or ignores it": [
    "services.*.build.extra_hosts",
    "services.*.links",
    "services.*.volumes[].volume.subpath",
    "services.*.volumes[].bind.recursive",
  ],
  "Docker Compose needs BuildKit for it, which podman lacks": [
    ...["additional_contexts", "dockerfile_inline", "secrets", "ssh"].map((key) => `services.*.build.${key}`),
  ],
  "it only names, speeds up or describes a build, or chooses other platforms": [
    ...["cache_from", "cache_to", "isolation", "platforms", "provenance", "sbom", "shm_size"].map((key) => `services.*.build.${key}`),
    "services.*.platform",
  ],
  "it needs several hosts, and Docker Compose leaves it to Swarm": [
    ...["endpoint_mode", "labels", "placement", "rollback_config", "update_config"].map((key) => `services.*.deploy.${key}`),
  ],
  "it concerns the engine or its command line, so a container cannot see it": [
    ...["annotations", "attach", "develop", "logging", "volumes[].volume.labels"].map((key) => `services.*.${key}`),
    "configs.*.labels",
    "secrets.*.labels",
  ],
  "mesarch accepts only the default value": ["cgroup_parent", "cpu_rt_period", "cpu_rt_runtime", "volume_driver"].map((key) => `services.*.${key}`),
  "mesarch warns that it has no effect, and a project of the comparison cannot wait for it": ["services.*.pull_refresh_after"],
  "Docker Compose does not accept it": ["secrets.*.content"],
  "podman has no timer for it without systemd": ["services.*.healthcheck.start_interval"],
  "it names something that each engine creates in its own way": [
    ...["configs.*.external", "configs.*.name", "secrets.*.external", "secrets.*.name", "networks.*.external", "volumes.*.external"],
  ],
  "apply warns that it has no effect, because the cluster chooses all addresses": [
    ...["driver_opts", "enable_ipv4", "enable_ipv6", "ipam"].map((key) => `networks.*.${key}`),
    ...["ipv4_address", "ipv6_address"].map((key) => `services.*.networks.*.${key}`),
  ],
};
