/** Shell scripts that fill the current directory with a layer of an image. */
import { machine } from "node:os";
import { join } from "node:path";

const UNPACKED = join(import.meta.dirname, "../../../../.tools/common");
const LIBRARIES = `lib/${machine()}-linux-gnu`;

/** All of busybox's programs, and the users root and nobody. */
export const BASE_LAYER = `mkdir bin etc; mkdir -m 1777 tmp; cp $BUSYBOX bin/busybox
  for name in $(bin/busybox --list); do [ -e bin/$name ] || ln -s busybox bin/$name; done
  printf 'root:x:0:0::/:/bin/sh\\nnobody:x:65534:65534::/:/bin/sh\\n' > etc/passwd
  printf 'root:x:0:\\nnogroup:x:65534:\\n' > etc/group`;

/** Copies programs to /usr/bin, with their shared libraries. Each is a path, or a name on this machine or in .tools/common. */
export function programLayer(...programs: readonly string[]): string {
  return `mkdir -p usr/bin
    for name in ${programs.map((name) => `'${name}'`).join(" ")}; do
      program=$(PATH='${UNPACKED}/usr/bin:${UNPACKED}/usr/sbin':$PATH command -v "$name")
      cp -L "$program" usr/bin
      for library in $(LD_LIBRARY_PATH='${UNPACKED}/${LIBRARIES}:${UNPACKED}/usr/${LIBRARIES}' ldd "$program" | grep -o '/[^ ]*'); do
        path=\${library#'${UNPACKED}'}
        # The image has no ld.so.cache, so only the standard directories are searched.
        case $path in /lib* | /usr/lib*) ;; *) path=/usr/${LIBRARIES}/\${path##*/} ;; esac
        install -D "$library" ".$path"
      done
    done`;
}

/** Writes small executable files, by their absolute paths in the image. */
export function fileLayer(files: Readonly<Record<string, string>>): string {
  return Object.entries(files)
    .map(([path, text]) => `echo ${Buffer.from(text).toString("base64")} | base64 -d | install -D /dev/stdin '.${path}'`)
    .join("\n");
}
