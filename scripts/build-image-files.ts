// Writes the files that deploy/Dockerfile copies into the image.
import { buildImageFiles, IMAGE_FILES_FOLDER } from './image-files.ts';

await buildImageFiles();
console.log(IMAGE_FILES_FOLDER);
