import manifest from '../package.json' with { type: 'json' };

/** The release, for `--version` and the handshake. The Python package reads the same field. */
export const VERSION: string = manifest.version;

/** The major version of Node.js that both packages require. */
export const OLDEST_NODE = 26;

declare const MURMUR_SOURCE_DIGEST: string | undefined;

/** Tells the builds of one release apart. The bundler defines the digest. */
export const BUILD = `${VERSION}-${typeof MURMUR_SOURCE_DIGEST === 'string' ? MURMUR_SOURCE_DIGEST : 'source'}`;
