"""Does the operators' work: keys, rosters, cards, eras, grants, backups and the doctor's examination.

Nothing here prints or asks. Passphrases, the time and progress come in as arguments. Where a person confirms
or types a passphrase midway, ``plan_*`` checks the inputs and changes nothing, and ``apply_*`` makes the
change.
"""
