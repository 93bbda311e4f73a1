import { scriptIndexIn } from '../../../scenarios/script-scenario.ts';
import { quoted, remotePath } from '../../ssh/shell-words.ts';

/** The sh scripts that run a user's command on a host. Each start of it has a subfolder, the attempt. */

export const KEY_FILE = 'swarm.key';
/** The files of an attempt that the launcher follows. */
export type Followed = 'output' | 'events';
/** One poll sends at most this much of a file, so that heartbeats go on. */
const POLL_BYTES = 2 ** 22;

/**
 * Returns the file `command.sh`, which sets the working folder and `$@`. It is uploaded, so that no login shell sees
 * the arguments. Without a `workdir`, the launcher's folder is used if the host has it, as mpirun does.
 */
export function commandFile(command: readonly string[], workdir: string | null, localFolder: string): string {
  const change =
    workdir === null ? `cd ${quoted(localFolder)} 2>/dev/null || cd` : `cd ${remotePath(workdir)} 2>/dev/null`;
  return `set -- ${command.map(quoted).join(' ')}\n${change}\n`;
}

/** Sends the frame `lacks` with `folder`, `program`, `script` or `package` and the working folder, if one is missing. */
export function checkScript(folder: string, command: readonly string[]): string {
  const script = scriptIndexIn(command);
  const findsPackage = `import importlib.util as u; exit(u.find_spec("murmuration") is None)`;
  // Another program, such as a container's runtime, may look for the script elsewhere.
  const isPython = /(^|\/)python[\d.]*$/.test(command[0]!);
  const readsScript =
    script === 1 || (isPython && script > 1 && command.slice(1, script).every((word) => word.startsWith('-')));
  return `lacks() { frame lacks "$1 $PWD"; exit 0; };
    . ${quoted(folder)}/command.sh || lacks folder;
    command -v "$1" || lacks program;
    ${readsScript ? `[ -e "\${${script + 1}}" ] || lacks script;` : ''}
    ${isPython ? `"$1" -c ${quoted(findsPackage)} </dev/null || lacks package;` : ''}`;
}

export interface Attempt {
  /** The name of its subfolder. */
  readonly name: string;
  readonly variables: Readonly<Record<string, string>>;
  /** The state folder, as an sh word. */
  readonly state: string;
  /** Its place among the copies on its host. */
  readonly localRank: number;
  readonly localSize: number;
}

/**
 * Starts an attempt unless it has been started, and sends its files from these offsets on. The command is detached, so
 * it outlives the connection. The last frame is `ended`, with the exit status, or with nothing after a reboot.
 */
export function followScript(folder: string, attempt: Attempt, offsets: Readonly<Record<Followed, number>>): string {
  return `folder=${quoted(folder)};
    here=$folder/${attempt.name};
    if mkdir "$here" 2>/dev/null; then
      : >"$here/events";
      : >"$here/output";
      ( ${startScript(attempt)} ) </dev/null >>"$here/output" 2>&1 4>&- &
      echo $! >"$here/parent";
    fi;
    cd "$here" 2>/dev/null || { frame ended; exit 0; };
    send() {
      count=$(($(wc -c <$1) - $2));
      if [ $count -gt ${POLL_BYTES} ]; then count=${POLL_BYTES}; running=true; fi;
      [ $count -gt 0 ] || return 0;
      tail -c +$(($2 + 1)) $1 2>/dev/null | head -c $count | base64 | tr -d "\\r\\n" | fold -w 960 |
        awk -v tag="$tag" -v kind=$1 '{ print tag, kind, $0; fflush() }' >&4;
    };
    output=${offsets.output}; events=${offsets.events}; beats=0;
    while frame alive $beats; do
      running=false;
      [ ! -s status ] && kill -0 "$(cat parent)" 2>/dev/null && running=true;
      send output $output; output=$((output + count));
      send events $events; events=$((events + count));
      $running || { frame ended "$(cat status 2>/dev/null)"; break; };
      sleep 1;
      beats=$((beats + 1));
    done;`;
}

/** Sends SIGTERM to an attempt and its children, and SIGKILL after this many seconds. One that has not started never will. */
export function stopScript(folder: string, attempt: string, seconds: number): string {
  return `cd ${quoted(folder)} 2>/dev/null || exit 0;
    mkdir ${attempt} 2>/dev/null && : >${attempt}/output && : >${attempt}/events && exit 0;
    cd ${attempt};
    [ -s pid ] || sleep 1;
    [ -s status ] && exit 0;
    signal() { kill -$1 "-$(cat pid)" || kill -$1 "$(cat pid)"; } 2>/dev/null;
    signal TERM;
    waited=0;
    while signal 0 && [ $waited -lt ${seconds} ]; do sleep 1; waited=$((waited + 1)); frame alive $waited; done;
    signal KILL;
    true;`;
}

function startScript({ variables, state, localRank, localSize }: Attempt): string {
  const shareMachine = `export OMP_NUM_THREADS=\${OMP_NUM_THREADS:-$((($(getconf _NPROCESSORS_ONLN) - 1) / ${localSize} + 1))};
    gpus=\${CUDA_VISIBLE_DEVICES-$(nvidia-smi -L 2>/dev/null | awk '/^GPU/ { printf "%s%d", (n ? "," : ""), n; n++ }')};
    [ -z "$gpus" ] || export CUDA_VISIBLE_DEVICES="$(echo "$gpus" | awk -F, '{ print $(${localRank} % NF + 1) }')";`;
  return `export ${Object.entries(variables)
    .map(([name, value]) => `${name}=${quoted(value)}`)
    .join(' ')};
    MURMUR_KEY=$(cat "$folder/${KEY_FILE}"); MURMUR_EVENTS=$here/events; MURMUR_STATE=${state};
    export MURMUR_KEY MURMUR_EVENTS MURMUR_STATE MURMUR_LOCAL_RANK=${localRank};
    ${localSize > 1 ? shareMachine : ''}
    . "$folder/command.sh" || exit;
    $(command -v setsid) "$@" &
    echo $! >"$here/pid";
    wait $!;
    echo $? >"$here/status";`;
}
