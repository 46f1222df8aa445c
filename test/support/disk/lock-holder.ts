// Locks the directory given as argument, prints the result and holds the lock until stdin ends.
import { lockDirectory } from '../../../server/raft/storage/fs/directory-lock.ts';

const [, , directory = ''] = process.argv;
try {
  const release = await lockDirectory(directory);
  console.log('holds');
  process.stdin.once('end', () => void release());
  process.stdin.resume();
} catch (error) {
  console.log(error instanceof Error ? error.message : String(error));
}
