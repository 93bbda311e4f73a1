#!/bin/sh
# The first process of a pod, in new namespaces:
#   pod.sh ROOT HOSTNAME UID:GID [ro|rw SOURCE TARGET]... -- COMMAND...
set -eu
[ $$ = 1 ] || exit 2
root=$1 name=$2 user=$3
shift 3
hostname "$name"
mount -t tmpfs -o mode=755 none "$root"
mkdir "$root/proc" "$root/dev"
mkdir -m 1777 "$root/tmp" "$root/dev/shm"
mount -t proc none "$root/proc"
ln -s /proc/self/fd "$root/dev/fd"
while [ "$1" != -- ]; do
  if [ -d "$2" ]; then mkdir -p "$root$3"; else : > "$root$3"; fi
  mount --bind -o "$1" "$2" "$root$3"
  shift 3
done
shift
exec unshare --root "$root" --wd / \
  setpriv --reuid "${user%:*}" --regid "${user#*:}" --clear-groups --no-new-privs --pdeathsig keep "$@"
