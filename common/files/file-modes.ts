// The modes with which data and backups are created. The umask can only remove permissions. The
// group keeps its access, because the pods that share a volume have its fsGroup, but not one UID.
export const FILE_MODE = 0o660;
export const DIRECTORY_MODE = 0o770;
