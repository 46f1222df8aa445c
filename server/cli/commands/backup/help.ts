// What `--help` prints below the flags of the commands for backups.

export const BACKUP_HELP = `
The field consistency in manifest.json says what a backup holds:
  linearizable  every write that was acknowledged before the backup began
  offline       with --data-path: the snapshot and the whole log of one member,
                which may include writes whose callers got a timeout
  stale         with --allow-stale: a state that may lack any number of writes

--data-path also reads braft's directories, and needs as much memory as the
server. A directory that is superseded, corrupt or not a member's needs
--allow-stale. The backup of a corrupt log ends before the first bad entry, and
a corrupt snapshot cannot be backed up.

--keep also deletes files that interrupted backups left more than a day ago. It
cannot be combined with --allow-stale or --data-path.

Once a destination has an owner, backup --into, restore --into, restore
--if-present, take_ranges and check_destination need that --owner. In a
destination without one, they record it; check_destination does so only if the
destination is empty or missing. backup --to and other restores ignore the owner.
restore and check_destination refuse --take-over-from for a destination without
an owner, because its location is probably mistyped.`;

export const RESTORE_HELP = `
Give every member the same restore ID, backup and --conf, or the members reject
each other. With several groups in one server, restore each group into
DATA_PATH/GROUP. To restore with --from-data-path onto the same volume, first
rename the old directory with move_aside.

--raise takes up to 32 raises, and needs as much memory as the server. Write an
amount above 10^15 as a string. The raised data is saved as a backup of the new
cluster, so a later restore raises it further. Repeating a restore with the same
restore ID raises nothing again. To change the raises, restore into a new
directory; the new amounts add to the values that were already raised.

If several prefixes match a key, only the largest amount applies. The empty
prefix matches every key, and a numeric ID matches by its decimal digits. A
prefix that matches nothing gives a warning. Rates, texts, values with a
fraction, hashes and expired keys are not raised. TTLs, reservations and the
results of request IDs do not change. If a sum exceeds the int64 range, the
command names the key and saves nothing.

If a raise names a keyspace without keys while others have some, the command
fails and lists those. With --termination-log, as in the operator's Jobs, it only
gives the warning.`;

export const FIND_BACKUP_HELP = `
The latest backup is selected by its history, here and in a restore:
  - Within a lineage, the backup with the later log position is newer.
  - A backup from after a recovery is newer than a backup from before it. A
    backup from a recovery that was still read-only counts only if there are no
    other backups.
  - A restored cluster's backups are newer than the backup that it started from,
    if the destination holds a backup of the lineage that was restored. A backup
    records at most 500 such ancestors, and a restore with --raise adds two.

A folder without manifest.json is skipped with a warning. So is a backup whose
manifest is corrupt, archived or denied, if its name has an earlier time than the
newest backup.`;
