import manifest from '../package.json' with { type: 'json' };

/** The release, for `--version` and the handshake. The Python package reads the same field. */
export const VERSION: string = manifest.version;
