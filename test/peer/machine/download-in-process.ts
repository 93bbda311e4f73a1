import { downloadComponents } from '../../../peer/machine/data-cache.ts';
import { downloadFiles } from '../../../src/data/builtin/download.ts';

/** Downloads as a peer does, in a process of its own, whose environment names proxies: FILES FOLDER MIRROR. */
const [files, folder, mirror] = process.argv.slice(2);
await downloadFiles(downloadComponents, JSON.parse(files!), folder!, { mirrors: [mirror!] }).catch((error) => {
  process.stderr.write(error.message);
  process.exitCode = 1;
});
