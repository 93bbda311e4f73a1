import manifest from '../package.json' with { type: 'json' };

/** The release, for `--version` and the handshake. The Python package reads the same field. */
export const VERSION: string = manifest.version;

/** The npm package requires a later Node.js, but the Python package runs this code on the newest one that PyPI has. */
export const OLDEST_NODE = 24;

declare const MURMUR_SOURCE_DIGEST: string | undefined;

/** Tells the builds of one release apart. The bundler defines the digest. */
export const BUILD = `${VERSION}-${typeof MURMUR_SOURCE_DIGEST === 'string' ? MURMUR_SOURCE_DIGEST : 'source'}`;
