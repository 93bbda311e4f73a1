/**
 * Quotes `text` as one word for sh, bash, zsh, csh, tcsh and fish. Between single quotes, csh still expands `!` and
 * fish still reads `\` as an escape, so both go outside the quotes. csh cannot quote a line break at all.
 */
export function quoted(text: string): string {
  return `'${text.replaceAll(/['!\\]/g, "'\\$&'")}'`;
}

/** Quotes a remote path as one sh word. A relative path starts at the user's home folder. */
export function remotePath(path: string): string {
  return path.startsWith('/') ? quoted(path) : `"$HOME"/${quoted(path.replace(/^~(\/|$)/, ''))}`;
}

/** Joins an indented sh script into one line. Each statement must therefore end in `;` or `&`. */
export function oneLine(script: string): string {
  return script.replaceAll(/\n */g, ' ').trim();
}

/** The words of a shell command that need no command substitution, with their quotes. */
const SIMPLE_WORD = /(?<=^|\s)(?:'[^']*'|"[^"`(]*"|\\.|[^\s'"`\\;&|<>()])+(?=\s|$)/g;

/** An sh statement that puts the folder of the program in `command` first on PATH, if that folder also holds `node`. */
export function findNodeBeside(command: string): string {
  const paths = (command.match(SIMPLE_WORD) ?? []).filter((word) => word.includes('/'));
  if (paths.length === 0) return '';
  const prepend = `PATH=\${word%/*}:$PATH`;
  return `for word in ${paths.join(' ')}; do if [ -x "\${word%/*}/node" ]; then ${prepend}; break; fi; done;`;
}
