import type { Job } from './host/protocol.ts';
import { findNodeBeside, quoted, remotePath } from './shell-words.ts';

/** Returns the lines of the start script that look for Node on the `PATH`, and where this program would have it. */
export function findNode(program: Job['program']): string {
  return program.kind === 'trainer'
    ? `${findNodeBeside(program.murmur ?? '')}\n    try node`
    : `try node\n    ${nodeOfScript(program)}`;
}

/** The Python package has its own Node, so the environments of the command's programs are searched. */
function nodeOfScript({ command, workdir, folder }: Extract<Job['program'], { kind: 'script' }>): string {
  const bins = [...command.flatMap((word) => /^([^\n=]*\bbin)\/[\w.-]+$/.exec(word)?.[1] ?? []), '.venv/bin'];
  const pythons = command.filter((word) => /^python[\d.]*$/.test(word));
  return `cd ${workdir === null ? quoted(folder) : remotePath(workdir)} 2>/dev/null || cd
    for each in ${bins.map(quoted).join(' ')}; do try "$each/node"; wheel "$each/python"; done
    ${pythons.map((python) => `wheel ${python};`).join(' ')}`;
}
