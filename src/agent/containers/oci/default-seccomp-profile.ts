/**
 * The system calls that a container may make. A call that is not listed fails with ENOSYS, as on an older kernel, so that programs fall
 * back to another one. A listed call that the container may not make fails with EPERM. The runtime skips names that it does not know.
 */
import type { SeccompProfile, SeccompRule } from "./seccomp-profile.ts";

const [EPERM, ENOSYS, EAFNOSUPPORT] = [1, 38, 97];

/** By subject, each with the variants of 32-bit architectures. */
const ALLOWED: Readonly<Record<string, string>> = {
  descriptors: `open openat openat2 creat close close_range dup dup2 dup3 pipe pipe2 fcntl fcntl64 ioctl flock memfd_create memfd_secret`,
  transfers: `read readv pread64 preadv preadv2 write writev pwrite64 pwritev pwritev2 lseek _llseek sendfile sendfile64 splice tee vmsplice
    copy_file_range io_setup io_destroy io_submit io_cancel io_getevents io_pgetevents io_pgetevents_time64`,
  storage: `truncate truncate64 ftruncate ftruncate64 fallocate sync syncfs fsync fdatasync sync_file_range sync_file_range2
    arm_sync_file_range readahead fadvise64 fadvise64_64 arm_fadvise64_64 cachestat`,
  directories: `getcwd chdir fchdir mkdir mkdirat rmdir getdents getdents64 link linkat unlink unlinkat rename renameat renameat2 symlink
    symlinkat readlink readlinkat mknod mknodat name_to_handle_at`,
  metadata: `stat stat64 lstat lstat64 fstat fstat64 newfstatat fstatat64 statx statfs statfs64 fstatfs fstatfs64 statmount listmount access
    faccessat faccessat2 umask chmod fchmod fchmodat fchmodat2 chown chown32 lchown lchown32 fchown fchown32 fchownat utime utimes futimesat
    utimensat utimensat_time64`,
  attributes: `getxattr lgetxattr fgetxattr getxattrat setxattr lsetxattr fsetxattr setxattrat listxattr llistxattr flistxattr listxattrat
    removexattr lremovexattr fremovexattr removexattrat`,
  events: `select _newselect pselect6 pselect6_time64 poll ppoll ppoll_time64 epoll_create epoll_create1 epoll_ctl epoll_wait epoll_pwait
    epoll_pwait2 eventfd eventfd2 inotify_init inotify_init1 inotify_add_watch inotify_rm_watch fanotify_mark`,
  memory: `brk mmap mmap2 munmap mremap mprotect mseal msync madvise mincore mlock mlock2 mlockall munlock munlockall remap_file_pages
    membarrier pkey_alloc pkey_free pkey_mprotect map_shadow_stack get_mempolicy process_mrelease`,
  processes: `fork vfork execve execveat exit exit_group wait4 waitid waitpid getpid getppid gettid getpgid setpgid getpgrp getsid setsid
    pidfd_open prctl ptrace process_vm_readv process_vm_writev`,
  threads: `futex futex_time64 futex_wait futex_waitv futex_wake futex_requeue set_tid_address get_robust_list set_robust_list rseq
    get_thread_area set_thread_area`,
  scheduling: `sched_yield sched_getaffinity sched_setaffinity sched_getattr sched_setattr sched_getparam sched_setparam sched_getscheduler
    sched_setscheduler sched_get_priority_min sched_get_priority_max sched_rr_get_interval sched_rr_get_interval_time64 nice getpriority
    setpriority ioprio_get ioprio_set getcpu`,
  usage: `getrlimit ugetrlimit setrlimit prlimit64 getrusage times sysinfo uname getrandom`,
  credentials: `getuid getuid32 geteuid geteuid32 getresuid getresuid32 getgid getgid32 getegid getegid32 getresgid getresgid32 getgroups
    getgroups32 setuid setuid32 setreuid setreuid32 setresuid setresuid32 setfsuid setfsuid32 setgid setgid32 setregid setregid32 setresgid
    setresgid32 setfsgid setfsgid32 setgroups setgroups32 capget capset`,
  sandboxes: `seccomp landlock_create_ruleset landlock_add_rule landlock_restrict_self`,
  signals: `kill tkill tgkill pidfd_send_signal rt_sigqueueinfo rt_tgsigqueueinfo signal sigaction rt_sigaction sigprocmask rt_sigprocmask
    sigpending rt_sigpending sigsuspend rt_sigsuspend rt_sigtimedwait rt_sigtimedwait_time64 sigreturn rt_sigreturn sigaltstack signalfd
    signalfd4 pause restart_syscall`,
  // The last three also set the clock, for which the kernel requires CAP_SYS_TIME.
  clocks: `time gettimeofday clock_gettime clock_gettime64 clock_getres clock_getres_time64 nanosleep clock_nanosleep clock_nanosleep_time64
    adjtimex clock_adjtime clock_adjtime64`,
  timers: `alarm getitimer setitimer timer_create timer_delete timer_getoverrun timer_gettime timer_gettime64 timer_settime timer_settime64
    timerfd_create timerfd_gettime timerfd_gettime64 timerfd_settime timerfd_settime64`,
  ipc: `ipc shmget shmat shmdt shmctl semget semop semtimedop semtimedop_time64 semctl msgget msgsnd msgrcv msgctl mq_open mq_unlink
    mq_timedsend mq_timedsend_time64 mq_timedreceive mq_timedreceive_time64 mq_notify mq_getsetattr`,
  // The arguments of socketcall are in memory, so a 32-bit program is not held to the socket families below.
  sockets: `socketcall socketpair bind listen accept accept4 connect shutdown getsockname getpeername getsockopt setsockopt send sendto
    sendmsg sendmmsg recv recvfrom recvmsg recvmmsg recvmmsg_time64`,
  architectures: `arch_prctl modify_ldt uretprobe uprobe breakpoint cacheflush set_tls get_tls swapcontext switch_endian riscv_flush_icache
    riscv_hwprobe s390_runtime_instr s390_guarded_storage s390_pci_mmio_read s390_pci_mmio_write`,
};

/** A container may make these calls if it has any of the capabilities. */
const PRIVILEGED: readonly (readonly [capabilities: string, calls: string])[] = [
  [
    "SYS_ADMIN",
    `mount umount umount2 pivot_root fsopen fsconfig fsmount fspick open_tree open_tree_attr move_mount mount_setattr setns unshare
    sethostname setdomainname swapon swapoff quotactl quotactl_fd fanotify_init lsm_get_self_attr lsm_set_self_attr lsm_list_modules`,
  ],
  ["SYS_ADMIN BPF", "bpf"],
  ["SYS_ADMIN PERFMON", "perf_event_open"],
  ["SYS_ADMIN SYSLOG", "syslog"],
  ["DAC_READ_SEARCH", "open_by_handle_at"],
  ["SYS_BOOT", "reboot kexec_load kexec_file_load"],
  ["SYS_CHROOT", "chroot"],
  ["SYS_MODULE", "init_module finit_module delete_module"],
  ["SYS_NICE", "mbind set_mempolicy set_mempolicy_home_node migrate_pages move_pages"],
  ["SYS_PACCT", "acct"],
  ["SYS_PTRACE", "kcmp pidfd_getfd process_madvise"],
  ["SYS_RAWIO", "ioperm iopl"],
  ["SYS_TIME", "settimeofday stime clock_settime clock_settime64"],
  ["SYS_TTY_CONFIG", "vhangup"],
  // No capability allows these: keyrings have no namespace, and the others have often been used to attack the kernel.
  ["", "add_key request_key keyctl userfaultfd io_uring_setup io_uring_enter io_uring_register"],
];

/** The CLONE_NEW flags for mount, cgroup, UTS, IPC, user, PID and network namespaces. */
const NAMESPACE_FLAGS = [0x20000, 0x2000000, 0x4000000, 0x8000000, 0x10000000, 0x20000000, 0x40000000];
/** Linux, its 32-bit variant, each with UNAME26 or ADDR_NO_RANDOMIZE (for debuggers), and the query. */
const PERSONALITIES = [0, 0x8, 0x20000, 0x20008, 0x40000, 0x40008, 0xffffffff];

/** Using any other family can load a kernel module that few hosts need. */
const COMMON_FAMILIES = { UNIX: 1, INET: 2, INET6: 10, KEY: 15, NETLINK: 16, PACKET: 17, IB: 27, CAN: 29, BLUETOOTH: 31, XDP: 44 };
/** Neither is confined by a network namespace. */
const FORBIDDEN_FAMILIES = { ALG: 38, VSOCK: 40 };
const FAMILY_COUNT = 46;

const namesIn = (text: string): string[] => text.split(/\s+/).filter(Boolean);
const allow = (names: readonly string[], more?: Partial<SeccompRule>): SeccompRule => ({ names, action: "SCMP_ACT_ALLOW", ...more });
const deny = (names: readonly string[], errnoRet: number, more?: Partial<SeccompRule>): SeccompRule => ({
  names,
  action: "SCMP_ACT_ERRNO",
  errnoRet,
  ...more,
});
const firstArgumentIs = (value: number): Partial<SeccompRule> => ({ args: [{ index: 0, value, op: "SCMP_CMP_EQ" }] });

function privilegedRules(capabilities: string, calls: string): SeccompRule[] {
  const caps = namesIn(capabilities).map((name) => `CAP_${name}`);
  return [...caps.map((name) => allow(namesIn(calls), { includes: { caps: [name] } })), deny(namesIn(calls), EPERM, { excludes: { caps } })];
}

/** The flags of clone3 are in memory, where a filter cannot read them. It stays unlisted, and the C library then uses clone. */
function cloneRules(): SeccompRule[] {
  const admin = { caps: ["CAP_SYS_ADMIN"] };
  const index = process.arch === "s390x" ? 1 : 0;
  const masked = (value: number, valueTwo: number): Partial<SeccompRule> => ({
    args: [{ index, value, valueTwo, op: "SCMP_CMP_MASKED_EQ" }],
    excludes: admin,
  });
  const all = NAMESPACE_FLAGS.reduce((mask, flag) => mask | flag);
  return [
    allow(["clone", "clone3"], { includes: admin }),
    allow(["clone"], masked(all, 0)),
    ...NAMESPACE_FLAGS.map((flag) => deny(["clone"], EPERM, masked(flag, flag))),
  ];
}

function socketRules(family: number): SeccompRule[] {
  const [names, match, admin] = [["socket"], firstArgumentIs(family), { caps: ["CAP_NET_ADMIN"] }];
  if (Object.values(COMMON_FAMILIES).includes(family)) return [allow(names, match)];
  if (Object.values(FORBIDDEN_FAMILIES).includes(family)) return [deny(names, EAFNOSUPPORT, match)];
  return [allow(names, { ...match, includes: admin }), deny(names, EAFNOSUPPORT, { ...match, excludes: admin })];
}

export const DEFAULT_SECCOMP_PROFILE: SeccompProfile = {
  defaultAction: "SCMP_ACT_ERRNO",
  defaultErrnoRet: ENOSYS,
  // The filter kills a program of an architecture that it does not list.
  archMap: [
    { architecture: "SCMP_ARCH_X86_64", subArchitectures: ["SCMP_ARCH_X86", "SCMP_ARCH_X32"] },
    { architecture: "SCMP_ARCH_AARCH64", subArchitectures: ["SCMP_ARCH_ARM"] },
    { architecture: "SCMP_ARCH_S390X", subArchitectures: ["SCMP_ARCH_S390"] },
  ],
  syscalls: [
    allow(Object.values(ALLOWED).flatMap(namesIn)),
    ...PRIVILEGED.flatMap(([capabilities, calls]) => privilegedRules(capabilities, calls)),
    ...cloneRules(),
    ...PERSONALITIES.map((personality) => allow(["personality"], firstArgumentIs(personality))),
    ...Array.from({ length: FAMILY_COUNT }, (_, family) => socketRules(family)).flat(),
  ],
};
