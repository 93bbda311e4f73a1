/** The sh scripts that start, follow and stop a host's agent. See `framedScript` for the functions that they call. */

import { findNode } from '../launch/find-node.ts';
import { SEND } from '../launch/frames.ts';
import { FILES, type Job } from '../launch/host/protocol.ts';
import { defineOurs } from '../launch/remote-folder.ts';
import { quoted } from '../launch/shell-words.ts';

/** One poll sends at most this much of the journal, so that heartbeats go on. */
const POLL_BYTES = 2 ** 22;
/** A disk counts as full if it cannot take a file of this size. Unlike `df`, a write also detects a quota. */
const PROBE_BYTES = 2 ** 16;
/** Matches an argument of the agent, or of the shell that is about to become it. */
const AGENT_ARGUMENT = `^${FILES.agent}|restarts=[0-9]`;

export const BOOT_ID = '$({ cat /proc/sys/kernel/random/boot_id || sysctl -n kern.bootsessionuuid; } 2>/dev/null)';
/**
 * Defines `running`, which holds while the agent runs, or the guard of a peer that has outlived it. A process ID alone
 * proves nothing, because the system reuses it, even for these scripts.
 */
export const RUNNING = `runs() { kill -0 "$1" && { [ ! -d /proc/self ] || tr "\\000" "\\n" <"/proc/$1/cmdline" | grep -Eq "$2"; }; };
  running() {
    boot=$(cat ${FILES.boot}) && { [ -z "$boot" ] || [ "$boot" = "${BOOT_ID}" ]; } || return 1;
    runs "$(cat ${FILES.pid})" ${quoted(AGENT_ARGUMENT)} && return 0;
    for guard in $(cat ${FILES.guards}); do runs $guard "^read -r _; kill" && return 0; done;
    return 1;
  } 2>/dev/null;`;
export const REFUSE_IF_RUNNING = `if running; then echo "an agent is still running in $PWD" >&2; exit 1; fi;`;
export const REMOVE_SECRETS = `rm -f ${FILES.key} ${FILES.variables};`;
/** A full disk may not even take an empty file. */
export const REQUEST_STOP = `{ touch ${FILES.stop} || mv ${FILES.spare} ${FILES.stop}; } 2>/dev/null;`;
/**
 * Returns the content of `FILES.startScript`, which starts the agent in a session of its own. Without a recent Node, it
 * sends the frame `platform` instead.
 */
export function startScript({ program, journal }: Job): string {
  return `${RUNNING}
    ${findNode(program)}
    [ -n "$node" ] || { frame platform "$(uname -sm)"; exit 0; }
    cd "$folder" || exit
    if [ -e ${FILES.stop} ]; then ${REMOVE_SECRETS} exit 0; fi
    ${REFUSE_IF_RUNNING}
    rm -f ${FILES.guards}
    touch ${journal} && echo "${BOOT_ID}" >${FILES.boot} && echo 0 >${FILES.pid} || { echo "cannot write in $folder; is the disk full?" >&2; exit 1; }
    $(command -v setsid) "$node" ${FILES.agent} $restarts </dev/null >${FILES.log} 2>&1 4>&- &
    echo $! >${FILES.pid} || { kill $!; exit 1; }
`;
}

/** Runs the start script in the current folder. */
export function runStartScript(restarts: number): string {
  return `restarts=${restarts}; . ./${FILES.startScript};`;
}

/**
 * Starts an agent again with what its folder holds. If that is not enough, it sends the frame `incomplete`.
 *
 * @param mirrored The length of the journal's mirror. A power cut may have left the journal shorter.
 */
export function restartScript(folder: string, journal: string, mirrored: number, restarts: number): string {
  const needed = [FILES.job, FILES.agent, FILES.startScript, FILES.start, FILES.key, FILES.variables];
  return `${RUNNING} ${defineOurs(journal)}
    cd ${quoted(folder)} 2>/dev/null || { frame incomplete; exit 0; };
    ours && [ ! -e ${FILES.stop} ] || { frame stopped; exit 0; };
    running && exit 0;
    touch ${journal};
    lost=$((${mirrored} - $(wc -c <${journal})));
    [ $lost -le 0 ] || head -c $lost /dev/zero | tr "\\000" "\\n" >>${journal} || exit;
    for each in ${needed.join(' ')}; do [ -s $each ] || { frame incomplete; exit 0; }; done;
    ${runStartScript(restarts)}`;
}

/**
 * What a launcher can ask of a host. `stop` stops its agent. `abort` does so unless a peer of this host has begun to
 * train. `dismiss` notifies the agent that the run is over, so that no peer waits for the others.
 */
export type HostRequest = 'stop' | 'abort' | 'dismiss';

/**
 * Sends the journal from an offset on, and the state of the disk whenever it has caught up. Once the agent is no longer running, the
 * last frame is `gone`. Each line of the standard input is a `HostRequest`.
 *
 * @param waits Whether to go on after the journal's present end.
 */
export function followScript(
  folder: string,
  journal: string,
  { offset, waits, request }: { offset: number; waits: boolean; request: HostRequest | null },
): string {
  return `${RUNNING} ${defineOurs(journal)}
    cd ${quoted(folder)} 2>/dev/null || { frame gone; exit 0; };
    serve() {
      ours || return;
      [ "$1" = dismiss ] && touch ${FILES.dismissed};
      [ "$1" = stop ] || { [ "$1" = abort ] && ! grep -q '"type":"started"' ${journal}; } && ${REQUEST_STOP}
    } 2>/dev/null;
    ${request === null ? '' : `serve ${request};`}
    [ -e ${journal} ] || { frame gone; exit 0; };
    exec 3<&0;
    { while read -r line; do serve "$line"; done; } <&3 >/dev/null 2>&1 4>&- &
    offset=${offset}; beats=0;
    while frame alive $beats; do
      live=false; ours && running && live=true;
      touch ${FILES.followed} 2>/dev/null;
      count=$(($(wc -c <${journal}) + 0 - offset));
      more=false; [ $count -gt ${POLL_BYTES} ] && count=${POLL_BYTES} && more=true;
      if [ $count -gt 0 ]; then
        tail -c +$((offset + 1)) ${journal} 2>/dev/null | head -c $count | ${SEND};
        offset=$((offset + count));
      fi;
      $more && continue;
      if head -c ${PROBE_BYTES} /dev/zero 2>/dev/null >${FILES.probe} || [ ! -e ${journal} ]; then frame disk writable; else frame disk full; fi;
      rm -f ${FILES.probe};
      $live || { frame gone "$(grep Error ${FILES.log} 2>/dev/null | tail -n 1 | cut -c 1-300)"; break; };
      ${waits ? 'sleep 1;' : 'break;'}
      beats=$((beats + 1));
    done;
    kill $! 2>/dev/null;
    true;`;
}
