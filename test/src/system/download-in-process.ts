import { downloadFiles } from '../../../trainer/data/builtin/download.ts';
import { downloadComponents } from '../../../trainer/machine/data-cache.ts';

/** Runs a download in a child process, so that a test can set proxy variables. Arguments: FILES FOLDER MIRROR. */
const [files, folder, mirror] = process.argv.slice(2);
await downloadFiles(downloadComponents, JSON.parse(files!), folder!, { mirrors: [mirror!] }).catch((error) => {
  process.stderr.write(error.message);
  process.exitCode = 1;
});
