package snap

// overlay.py adds this file to etcd's package of this name.

// DirectoryOf returns the directory of a snapshotter, which has no method for that.
func DirectoryOf(s *Snapshotter) string { return s.dir }
