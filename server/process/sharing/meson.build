process_sources += files('sharing_rule.cc', platform_variant == 'linux.cc' ? 'shared_drive.cc' : 'shared_drive_absent.cc')
