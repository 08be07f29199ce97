"""Win32 calls that Python's library lacks. Only this package imports it, and only on Windows.

Names and numbers are those of Microsoft's reference (learn.microsoft.com/windows/win32/api).
Every function raises ``OSError`` if its call fails.
"""

from __future__ import annotations

import atexit
import ctypes
import struct
import sys
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from ctypes import byref, c_uint32, c_uint64, c_void_p, c_wchar_p
from pathlib import Path
from typing import Any, Final

if sys.platform == "win32":
    import _winapi
    import msvcrt

    KERNEL: Final = ctypes.WinDLL("kernel32", use_last_error=True)
    SECURITY: Final = ctypes.WinDLL("advapi32", use_last_error=True)
    KERNEL.GetTickCount64.restype = c_uint64
    KERNEL.CreateFileW.restype = KERNEL.CreateJobObjectW.restype = ctypes.c_ssize_t

    MOVEFILE_REPLACE_EXISTING, MOVEFILE_WRITE_THROUGH = 0x1, 0x8
    LOCKFILE_FAIL_IMMEDIATELY, LOCKFILE_EXCLUSIVE_LOCK, ERROR_LOCK_VIOLATION = 0x1, 0x2, 33
    DACL, PROTECTED_DACL, SDDL_REVISION = 0x4, 0x8000_0000, 1
    TOKEN_QUERY, TOKEN_USER = 0x8, 1
    DRIVE_REMOVABLE, DRIVE_FIXED, DRIVE_REMOTE = 2, 3, 4
    SEM_FAILCRITICALERRORS = 0x1
    FILE_SHARE_READ_WRITE, IOCTL_STORAGE_GET_DEVICE_NUMBER = 0x3, 0x2D_1080
    JOB_TIME, JOB_MEMORY, JOB_SILENT_BREAKAWAY, JOB_KILL_ON_CLOSE = 0x2, 0x100, 0x1000, 0x2000
    JOB_EXTENDED_LIMITS, CRYPTPROTECT_UI_FORBIDDEN, CRYPTPROTECT_LOCAL_MACHINE = 9, 0x1, 0x4
    CONSOLE_DISPLAY_STATE: Final = uuid.UUID("6fe69556-704a-47a0-8f24-c28d936fda47").bytes_le
    DEVICE_NOTIFY_CALLBACK, POWER_CAPABILITIES_BYTES, AO_AC_AT, SETTING_DATA_AT = 2, 76, 20, 20

    def _check(succeeded: int) -> None:
        if not succeeded:
            raise ctypes.WinError(ctypes.get_last_error())

    def _text(call: Any, *before: Any, after: tuple[Any, ...] = ()) -> str:
        """The string that ``call`` allocates for its caller."""
        text = c_wchar_p()
        _check(call(*before, byref(text), *after))
        found = text.value or ""
        KERNEL.LocalFree(text)
        return found

    def move(path: Path, to: Path) -> None:
        """Rename, and return only when the new name is on the disk."""
        flags = MOVEFILE_REPLACE_EXISTING | MOVEFILE_WRITE_THROUGH
        _check(KERNEL.MoveFileExW(str(path), str(to), flags))

    def _far() -> ctypes.Array[ctypes.c_char]:
        """An ``OVERLAPPED`` with the offset of the byte that is locked."""
        return ctypes.create_string_buffer(struct.pack("PPQP", 0, 0, 1 << 30, 0))

    def lock(handle: int, *, shared: bool) -> None:
        """Lock one byte far beyond the file's end: nobody else could read locked contents."""
        flags = LOCKFILE_FAIL_IMMEDIATELY | (0 if shared else LOCKFILE_EXCLUSIVE_LOCK)
        done = KERNEL.LockFileEx(c_void_p(msvcrt.get_osfhandle(handle)), flags, 0, 1, 0, _far())
        if not done and ctypes.get_last_error() == ERROR_LOCK_VIOLATION:
            raise BlockingIOError
        _check(done)

    def unlock(handle: int) -> None:
        """Release a file lock at once, since closing the file may release it only later."""
        _check(KERNEL.UnlockFileEx(c_void_p(msvcrt.get_osfhandle(handle)), 0, 1, 0, _far()))

    @contextmanager
    def _without_dialogs() -> Iterator[None]:
        """Let a call on an empty drive fail, where Windows would ask somebody to insert a disk."""
        before = c_uint32()
        _check(KERNEL.SetThreadErrorMode(SEM_FAILCRITICALERRORS, byref(before)))
        try:
            yield
        finally:
            KERNEL.SetThreadErrorMode(before, None)

    def cluster_bytes(folder: Path) -> int:
        """Return the cluster size of a folder's volume, which on FAT can be far above 4 KiB."""
        root, counts = ctypes.create_unicode_buffer(32_768), [c_uint32() for _ in range(4)]
        with _without_dialogs():
            _check(KERNEL.GetVolumePathNameW(str(folder), root, len(root)))
            _check(KERNEL.GetDiskFreeSpaceW(root, *map(byref, counts)))
        return counts[0].value * counts[1].value

    def user() -> str:
        """The security identifier of this process's account."""
        token, found, size = c_void_p(), (c_void_p * 32)(), c_uint32()
        _check(SECURITY.OpenProcessToken(c_void_p(-1), TOKEN_QUERY, byref(token)))
        try:
            space = ctypes.sizeof(found)
            _check(SECURITY.GetTokenInformation(token, TOKEN_USER, found, space, byref(size)))
        finally:
            KERNEL.CloseHandle(token)
        return _text(SECURITY.ConvertSidToStringSidW, c_void_p(found[0]))

    def access_list(path: Path) -> str:
        """Who may do what with ``path``, in SDDL."""
        found, size = ctypes.create_string_buffer(1 << 17), c_uint32()
        _check(SECURITY.GetFileSecurityW(str(path), DACL, found, len(found), byref(size)))
        as_text = SECURITY.ConvertSecurityDescriptorToStringSecurityDescriptorW
        return _text(as_text, found, SDDL_REVISION, DACL, after=(None,))

    def set_access_list(path: Path, sddl: str) -> None:
        """Replace the list of a folder, for itself and for what is made in it from now on."""
        parsed = c_void_p()
        parse = SECURITY.ConvertStringSecurityDescriptorToSecurityDescriptorW
        _check(parse(sddl, SDDL_REVISION, byref(parsed), None))
        try:
            _check(SECURITY.SetFileSecurityW(str(path), c_uint32(DACL | PROTECTED_DACL), parsed))
        finally:
            KERNEL.LocalFree(parsed)

    def drives() -> list[Path]:
        """Local drives that have a medium. A USB hard disk counts as fixed."""
        letters, local = KERNEL.GetLogicalDrives(), (DRIVE_REMOVABLE, DRIVE_FIXED)
        roots = (Path(f"{chr(ord('A') + n)}:/") for n in range(26) if letters >> n & 1)
        return [e for e in roots if KERNEL.GetDriveTypeW(str(e)) in local and file_system(e)]

    def file_system(root: Path) -> str:
        """Such as ``ntfs``, or ``smb`` for a share; empty without a medium."""
        place, name = str(root).rstrip("\\") + "\\", ctypes.create_unicode_buffer(64)
        if KERNEL.GetDriveTypeW(place) == DRIVE_REMOTE:
            return "smb"
        with _without_dialogs():
            KERNEL.GetVolumeInformationW(place, None, 0, None, None, None, name, len(name))
        return str(name.value).lower()

    def disk_number(drive: str) -> int:
        """The physical disk of a drive such as ``D:``; asking needs no administrator."""
        how = 0, FILE_SHARE_READ_WRITE, None, _winapi.OPEN_EXISTING, 0, None
        with _without_dialogs():
            volume = KERNEL.CreateFileW(f"\\\\.\\{drive}", *how)
        _check(volume != -1)
        found, size = (c_uint32 * 3)(), c_uint32()
        try:
            requested = c_void_p(volume), IOCTL_STORAGE_GET_DEVICE_NUMBER, None, 0
            _check(
                KERNEL.DeviceIoControl(*requested, found, ctypes.sizeof(found), byref(size), None)
            )
        finally:
            _winapi.CloseHandle(volume)
        return int(found[1])

    def slept_s() -> float:
        """The tick count includes sleep and hibernation; the unbiased interrupt time does not."""
        awake = c_uint64()
        KERNEL.QueryUnbiasedInterruptTime(byref(awake))
        return float(KERNEL.GetTickCount64() / 1e3 - awake.value / 1e7)

    def may_stand_by() -> bool:
        """Whether the machine has Modern Standby (``AoAc``), or does not tell."""
        found = ctypes.create_string_buffer(POWER_CAPABILITIES_BYTES)
        has_announced = ctypes.WinDLL("powrprof").GetPwrCapabilities(found) & 0xFF  # a BOOLEAN
        return not has_announced or bool(found.raw[AO_AC_AT])

    def watch_screen(switched: Callable[..., None]) -> ctypes.Array[c_void_p]:
        """Have ``switched(is_on=...)`` called now and at each change; returns the subscription."""

        def notice(_context: int, _type: int, setting: int) -> int:
            switched(is_on=bool(c_uint32.from_address(setting + SETTING_DATA_AT).value))
            return 0

        power, handle = ctypes.WinDLL("powrprof"), c_void_p()
        routine = ctypes.WINFUNCTYPE(c_uint32, c_void_p, c_uint32, c_void_p)(notice)
        subscription = (c_void_p * 2)(ctypes.cast(routine, c_void_p), None)
        requested = CONSOLE_DISPLAY_STATE, DEVICE_NOTIFY_CALLBACK, subscription, byref(handle)
        if error := power.PowerSettingRegisterNotification(*requested):
            raise ctypes.WinError(error)
        end = power.PowerSettingUnregisterNotification
        atexit.register(lambda *_kept: end(handle), routine, subscription)
        return subscription

    def put_in_job(pid: int, flags: int, *, seconds: int = 0, memory: int = 0) -> None:
        """Put a process into a new job, whose handle closes when this process ends."""
        limits = struct.pack("<q8xI92xQ24x", seconds * 10**7, flags, memory)  # the 64-bit layout
        job = c_void_p(KERNEL.CreateJobObjectW(None, None))
        _check(KERNEL.SetInformationJobObject(job, JOB_EXTENDED_LIMITS, limits, len(limits)))
        process = _winapi.OpenProcess(_winapi.PROCESS_ALL_ACCESS, False, pid)
        try:
            _check(KERNEL.AssignProcessToJobObject(job, c_void_p(process)))
        finally:
            _winapi.CloseHandle(process)

    def is_console(handle: int) -> bool:
        """``isatty`` says so of ``NUL`` too."""
        mode = byref(c_uint32())
        return bool(KERNEL.GetConsoleMode(c_void_p(msvcrt.get_osfhandle(handle)), mode))

    class _Blob(ctypes.Structure):
        _fields_ = (("size", c_uint32), ("at", c_void_p))

    def protect(raw: bytes, *, undo: bool = False, machine: bool = False) -> bytes:
        """Encrypt, or decrypt, with a key of this account or of the machine (DPAPI)."""
        crypt = ctypes.WinDLL("crypt32", use_last_error=True)
        call = crypt.CryptUnprotectData if undo else crypt.CryptProtectData
        given, made = _Blob(len(raw), ctypes.cast(ctypes.c_char_p(raw), c_void_p)), _Blob()
        flags = CRYPTPROTECT_UI_FORBIDDEN | (CRYPTPROTECT_LOCAL_MACHINE if machine else 0)
        _check(call(byref(given), None, None, None, None, flags, byref(made)))
        found = ctypes.string_at(made.at, made.size)
        KERNEL.LocalFree(c_void_p(made.at))
        return found
